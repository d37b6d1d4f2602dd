// Connects the roll-outs to `farm serve`: the versions that nodes boot, the control socket, and the status.
import { errorMessage, FarmError, systemCode, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import { refusedStatus } from '../../config/edit/control-requests.ts';
import type { Activity, ActivityGroup, FarmStatus } from '../../nodes/machines/status.ts';
import type { FeatureServer, ServerContext } from '../../server/feature-server.ts';
import { effectsOn } from './effects.ts';
import { rolloutFinding } from './findings.ts';
import { type NodeProgress, type Progress, progressOf } from './progress.ts';
import { readRequest, rolloutsPath } from './requests.ts';
import { imageOf } from './rollout.ts';
import { RolloutRunner } from './runner.ts';
import { check, nodeText, summaryOf } from './text.ts';
import { withReservations } from './views.ts';

export const server: FeatureServer = {
  open(context) {
    const runner = new RolloutRunner(context, effectsOn(context.live));
    return {
      versions: {
        assign: (node, current) => runner.assign(node, current),
        upcoming: (node, current) => runner.upcoming(node, current),
      },
      async start() {
        runner.run();
        return { name: 'rollout', sockets: [], close: () => runner.close() };
      },
      async route({ path, client, method, body }, next) {
        if (client !== undefined || path !== rolloutsPath) return next();
        if (method === 'POST') return carryOut(runner, context, body?.toString() ?? '');
        const { nodes } = context.status();
        return { kind: 'json', value: runner.all().map((rollout) => runner.progress(rollout, nodes)) };
      },
      describe: (status) => describe(runner, status, context.clock.now()),
      activities({ rollouts = [] }) {
        const ended = runner.all().filter(({ state }) => state === 'done' || state === 'cancelled');
        const results = ended.map((each) => progressOf(each, context.images.current(imageOf(each.version))));
        return [...rollouts, ...results].map(activityOf);
      },
    };
  },
};

async function carryOut(runner: RolloutRunner, { status }: ServerContext, body: string): Promise<HttpResponse> {
  try {
    const request = readJson(body, readRequest);
    const rollout = await (request.action === 'start'
      ? runner.start(request.version, request.excluded)
      : runner.cancel(request.image));
    return { kind: 'json', value: runner.progress(rollout, status().nodes) };
  } catch (error) {
    if (error instanceof WireError) return { kind: 'error', status: 400, message: error.message };
    const { code, message, hint } = refusalOf(error);
    return { kind: 'json', status: refusedStatus, value: { code, message, hint } };
  }
}

/** Throws the error again if it is a bug. */
function refusalOf(error: unknown): FarmError {
  if (error instanceof FarmError) return error;
  if (systemCode(error) === undefined) throw error;
  return new FarmError(
    'rollout.unstored',
    `no roll-out was started or cancelled, because farm serve cannot store that: ${errorMessage(error)}`,
    'if the disk is full, free some space and repeat the command; to check the disk, run: farm doctor',
    error,
  );
}

function describe(runner: RolloutRunner, status: FarmStatus, now: number): FarmStatus {
  const inForce = runner.inForce();
  if (inForce.length === 0) return status;
  const rollouts = inForce.map((rollout) => runner.progress(rollout, status.nodes));
  const problems = rollouts.flatMap((progress) => {
    const { state, message, hint } = rolloutFinding(progress, now);
    if (state === 'ok') return [];
    const { failure, obstacle } = progress;
    const paragraph = (failure ?? obstacle) === undefined ? {} : ({ hasParagraph: true } as const);
    return { check, reason: message, hint, ...paragraph, ...(failure && { nodes: [failure.node] }) };
  });
  const activities = rollouts.flatMap((progress) => (progress.state === 'running' ? summaryOf(progress).message : []));
  return {
    ...status,
    nodes: withReservations(status.nodes, inForce),
    rollouts,
    ...(problems.length > 0 && { problems: [...(status.problems ?? []), ...problems] }),
    ...(activities.length > 0 && { activities: [...(status.activities ?? []), ...activities] }),
  };
}

function activityOf(progress: Progress): Activity {
  const { state, startedAt, nodes } = progress;
  const { message, hint } = summaryOf(progress);
  const groups = [...Map.groupBy(nodes, nodeText)].map(([text, alike]) => ({
    text,
    state: groupState(alike[0]),
    nodes: alike.map(({ name }) => name),
  }));
  // The problem of a stopped roll-out has its hint already.
  return { message, hint: state === 'stopped' ? undefined : hint, startedAt, isOver: state !== 'running', groups };
}

function groupState(node: NodeProgress | undefined): ActivityGroup['state'] {
  if (node?.state === 'passed') return 'done';
  if (node?.state === 'restarting') return 'working';
  return node?.state === 'failed' || (node?.state === 'waiting' && node.reason !== undefined) ? 'blocking' : 'idle';
}
