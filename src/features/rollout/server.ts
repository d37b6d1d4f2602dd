// Connects the roll-outs to `farm serve`: the versions that nodes boot, the control socket, and the status.
import { errorMessage, FarmError, systemCode, WireError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import type { FeatureServer, ServerContext } from '../../server/feature-server.ts';
import { effectsOn } from './effects.ts';
import { rolloutFinding } from './findings.ts';
import { readRequest, refusedStatus, rolloutsPath } from './requests.ts';
import { RolloutRunner } from './runner.ts';
import { check, summaryOf } from './text.ts';

export const server: FeatureServer = {
  open(context) {
    const runner = new RolloutRunner(context, effectsOn(context.live));
    return {
      versions: { assign: (node, current) => runner.assign(node, current) },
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
    return state === 'ok'
      ? []
      : { check, reason: message, hint, ...(progress.failure && { nodes: [progress.failure.node] }) };
  });
  const activities = rollouts.flatMap((progress) => (progress.state === 'running' ? summaryOf(progress).message : []));
  return {
    ...status,
    nodes: runner.withReservations(status.nodes, inForce),
    rollouts,
    ...(problems.length > 0 && { problems: [...(status.problems ?? []), ...problems] }),
    ...(activities.length > 0 && { activities: [...(status.activities ?? []), ...activities] }),
  };
}
