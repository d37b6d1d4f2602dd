// Connects the trials to `farm serve`: the nodes' calls, the choice of versions, and the status.
import type { HttpResponse } from '../../boot/http/responses.ts';
import type { Use } from '../../cluster/messages/server/use.ts';
import type { Node } from '../../config/farm.ts';
import type { FarmStatus } from '../../nodes/machines/status.ts';
import { usesOf } from '../../nodes/machines/use.ts';
import type { FeatureServer, FeatureService, ServerContext } from '../../server/feature-server.ts';
import { BootTrials } from './boot-trials.ts';
import { failureProblems, frozenProblems } from './findings.ts';
import { openRecords } from './records.ts';
import { type WatchCall, watchStates } from './rules.ts';

const tickIntervalMs = 1000;

export const server: FeatureServer = { open };

function open(context: ServerContext): FeatureService {
  const { live, images, bootTracker } = context;
  const trials = new BootTrials(context, (damaged) => openRecords(live.directory, damaged));
  bootTracker.onStep((node, step) => trials.noteStep(node, step));
  return {
    versions: trials,
    nodeCalls: new Map([['/trial', ({ query }, node) => onCall(context, trials, query, node)]]),
    async start() {
      trials.followFarm();
      live.onPublish(() => trials.followFarm());
      const timer = setInterval(() => trials.tick(), tickIntervalMs).unref();
      return {
        name: 'fallback',
        sockets: [],
        close() {
          clearInterval(timer);
          return Promise.resolve();
        },
      };
    },
    close: () => trials.close(),
    describe(status) {
      const found = [...failureProblems([...trials.records.values()], images), ...frozenProblems(trials.frozen())];
      return found.length === 0 ? status : { ...status, problems: [...(status.problems ?? []), ...found] };
    },
  };
}

function onCall(
  { bootTracker, status }: ServerContext,
  trials: BootTrials,
  query: URLSearchParams,
  node: Node,
): HttpResponse {
  const call = readCall(query);
  if (!bootTracker.sessions.isSignedByBoot(node, query)) {
    const order = trials.answerUnsigned(node, call);
    if (order !== undefined) return { kind: 'text', text: `${order}\n` };
    return { kind: 'error', status: 403, message: `this call is not signed with the boot key of ${node.name}` };
  }
  if (call === undefined) return { kind: 'error', status: 400, message: 'this is no call of trial-watch' };
  const order = trials.answer(node, call);
  const isUsed = order === 'reset' && isWorking(status(), node);
  return { kind: 'text', text: `${isUsed ? 'wait' : order}\n` };
}

/** The text is shown to people, so it may have only printable ASCII. */
const detailPattern = /^([\w.-]+\/[0-9a-f]{12}) ([0-9a-f]{8}) ?([\x20-\x7e]{0,200})$/;

function readCall(query: URLSearchParams): WatchCall | undefined {
  const state = watchStates.find((each) => `trial-${each}` === query.get('stage'));
  const [, version, boot, text = ''] = detailPattern.exec(query.get('detail') ?? '') ?? [];
  const uptimeSeconds = Number(query.get('uptime'));
  if (state === undefined || version === undefined || boot === undefined || !Number.isFinite(uptimeSeconds))
    return undefined;
  return { state, version, boot, uptimeSeconds, text: text.replace(/ +/g, ' ').trim() };
}

function isWorking({ nodes }: FarmStatus, node: Node): boolean {
  return usesOf(nodes.find(({ name }) => name === node.name)).some((use) => workUses.includes(use));
}

/** The uses that a reset would harm. A broken boot may well be `busy` or `unknown`, or have somebody hit its keys. */
const workUses: readonly string[] = [
  'person',
  'left-running',
  'batch-job',
  'job',
  'foreign-job',
  'lent-memory',
  'inhibitor',
] satisfies Use[];
