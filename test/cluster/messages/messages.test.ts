// Agent messages and handover records either round-trip or are rejected with a WireError.

import { deserialize, serialize } from 'node:v8';
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { readHomeStreams, readSavedStreams } from '../../../src/agent/jobs/self-contained/job/saved-streams.ts';
import { readFilesHeader } from '../../../src/agent/messages/files.ts';
import * as jobs from '../../../src/agent/messages/jobs.ts';
import {
  moveCall,
  readImagesHead,
  readMoveHeader,
  readPagesHeader,
  readProgress,
} from '../../../src/agent/messages/moves.ts';
import { readControl, readJobEvent, readStreamsHeader } from '../../../src/agent/messages/streams.ts';
import { FarmError, WireError } from '../../../src/base/errors.ts';
import { readOpening, readReplyFrame, readRequestFrame } from '../../../src/cluster/messages/envelope.ts';
import { defaultJobOptions, readJobMetadata, readPositions } from '../../../src/cluster/messages/job-metadata.ts';
import { readSpec } from '../../../src/cluster/messages/job-spec.ts';
import { readCheckpointSummary, readJobList, readJobRequest } from '../../../src/cluster/messages/server/jobs.ts';
import { jobSpec } from '../../support/fake-engine.ts';
import { versions } from '../../support/fake-node.ts';

const move = { from: 1, incarnation: 7, serial: 1 };
const offered = {
  job: { id: '1-100-77', home: 1, cpu: 0.5, memory: 1000, traffic: { node: 1, ratio: 0 } },
  source: { id: 1, cpus: 1, speed: 10_000, wanted: 2, memory: { total: 10, usable: -1 } },
  reason: 'cost',
  nodes: 3,
};
const jobMetadata = {
  moves: 2,
  used: 5.5,
  cpu: 1,
  dirtyRate: 0,
  left: [{ node: 2, ago: 17 }],
  wishes: { ...defaultJobOptions, allowed: [1, 2], decay: { keep: 926, interval: 5 } },
  recalled: false,
};
const job = '1-100-77';
const spec = jobSpec(1, 100, {
  limits: [{ resource: 'nofile', soft: 1024, hard: undefined }],
  window: { columns: 80, rows: 24 },
  mounts: ['/tmp'],
});
const positions = { input: 1, inputEnded: true, output: 2, errors: 3, control: 4, events: 5 };
const made = { number: 3, at: 1_700_000_000_000, bytes: 4096, node: 2 };
const news = {
  id: job,
  moves: 1,
  goingTo: 2,
  cpu: 1,
  memory: 5,
  used: 7,
  wishes: defaultJobOptions,
  holds: ['it rests'],
  attempts: 1,
  failure: 'x',
  thinks: 'settled',
  unsaved: undefined,
  life: 0,
  obstacles: [{ code: 'socket', message: 'm', remedy: 'r' }],
};
const listed = {
  id: job,
  origin: '3-8-9',
  home: 1,
  node: 2,
  pid: 100,
  uid: 0,
  command: 'awk',
  args: ['awk'],
  directory: '/',
  state: 'running',
  cpu: 0.5,
  memory: 5,
  used: 7.5,
  moves: 1,
  goingTo: 3,
  locked: false,
  began: 1,
  since: 2,
  every: 5,
  checkpoint: made,
  unsaved: 'full',
  cannotMove: ['it has a socket'],
};

type Codec = readonly [name: string, read: (value: unknown) => unknown, value: unknown];

/** Messages as released agents send them, with undefined fields omitted. */
const codecs: readonly Codec[] = [
  ['the opening of a stream', readOpening, { purpose: 'move', header: { a: 1 } }],
  ['a request', readRequestFrame, { number: 7, name: 'job.holds', body: { job } }],
  ['an answer', readReplyFrame, { number: 7, code: 'job.unknown', message: 'this job has ended', hint: undefined }],
  ['the header of a stream to files', readFilesHeader, { away: true }],
  ['a specification', readSpec, spec],
  ['job metadata', readJobMetadata, jobMetadata],
  ['positions', readPositions, positions],
  ['an offer', moveCall.readRequest, { message: { kind: 'offer', move, offered }, versions, detail: undefined }],
  [
    'a refusal',
    moveCall.readRequest,
    { message: { kind: 'refuse', move, why: 'version' }, versions: undefined, detail: 'other kernel' },
  ],
  ['a return', moveCall.readRequest, { message: { kind: 'returned', move }, versions: undefined, detail: undefined }],
  ['the header of a migration', readMoveHeader, { move, spec, luggage: jobMetadata }],
  ['the header of pages', readPagesHeader, { move }],
  [
    'the line before the images',
    readImagesHead,
    { positions, images: 100_000, unread: 0, large: [{ name: 'tmpfs-dev-51.tar.gz.img', bytes: 2 ** 32 }] },
  ],
  ['progress', readProgress, { ok: false, code: 'job.immovable', why: 'because' }],
  ['what a node holds', jobs.holdsCall.readReply, { holds: 'given' }],
  ['a home that knows the job', jobs.homeCall.readReply, { known: true, where: 2 }],
  ['a home that does not', jobs.homeCall.readReply, { known: false }],
  ['positions at home', jobs.positionsCall.readReply, positions],
  ['positions that the home does not have', jobs.positionsCall.readReply, {}],
  ['news', jobs.jobStatusCall.readRequest, { jobs: [news] }],
  ['what a home does not know', jobs.jobStatusCall.readReply, { unknown: [job] }],
  ['a request for a node', jobs.migrateCall.readRequest, { job, to: 3 }],
  ['a request for the best node', jobs.migrateCall.readRequest, { job, to: 'balance' }],
  ['why nothing was to be done', jobs.migrateCall.readReply, { settled: 'it is best where it is' }],
  ['a recall', jobs.recallCall.readRequest, { job }],
  ['a lock', jobs.lockCall.readRequest, { job, locked: true }],
  ['a start', jobs.startCall.readRequest, { spec, options: jobMetadata.wishes }],
  ['a restart', jobs.restoreCall.readRequest, { spec }],
  ['a discard', jobs.discardCall.readRequest, { job, home: 1 }],
  ['a checkpoint to come', jobs.retainInputCall.readRequest, { job, life: 0, from: undefined, made: undefined }],
  [
    'a checkpoint',
    jobs.retainInputCall.readRequest,
    { job, life: 1, from: { input: 3, control: 4 }, made: { number: 3, at: 4, bytes: 5 } },
  ],
  [
    'the header of a job’s streams',
    readStreamsHeader,
    { id: job, begins: false, at: offsets(), unused: { input: 'eA==', control: '' }, inputEnded: false, life: 2 },
  ],
  ['a signal', readControl, { signal: 'SIGINT' }],
  ['a size', readControl, { window: { columns: 80, rows: 24 } }],
  ['a stop', readJobEvent, { stopped: true }],
  ['an end', readJobEvent, { ended: { status: 137, cpuTime: 12.5 } }],
  ['a request from the server', readJobRequest, { ask: 'restart', job, node: 2 }],
  ['jobs for the server', readJobList, { jobs: [listed], more: false }],
  ['a checkpoint for the server', readCheckpointSummary, made],
];

function offsets(): object {
  return { input: 1, control: 2, output: 3, errors: 4, events: 5 };
}

/** Returns a value after a JSON round trip. */
function sent(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}

describe('a message', () => {
  test.each(codecs)('%s round-trips', (_name, read, value) => {
    expect(read(sent(value))).toEqual(value);
  });

  test.each(codecs)(
    '%s with an arbitrary value is parsed or rejected with a known error',
    async (_name, read, value) => {
      const paths = [...pathsOf(sent(value))];
      await fc.assert(
        fc.property(fc.nat(paths.length - 1), fc.jsonValue(), (which, other) => {
          const changed = replaced(sent(value), paths[which] ?? [], other);
          try {
            read(changed);
          } catch (error) {
            expect(error instanceof WireError || (error instanceof FarmError && error.code === 'link.refused')).toBe(
              true,
            );
          }
        }),
        { numRuns: 150 },
      );
    },
  );

  test.each([
    ['an id of another home', { id: '2-100-77' }],
    ['no program', { args: [] }],
    ['a directory with ..', { directory: '/root/../etc' }],
    ['a relative mount', { mounts: ['tmp'] }],
    ['a limit that is no word', { limits: [{ resource: '--help', soft: 1, hard: 1 }] }],
    ['a negative uid', { uid: -1 }],
  ])('a spec with %s is refused', (_what, wrong) => {
    expect(() => readSpec(sent({ ...jobSpec(1, 100), ...wrong }))).toThrow(WireError);
  });
});

describe('streams handed over to the next agent', () => {
  const endpoint = {
    sends: {
      output: {
        base: 3,
        used: 4,
        received: 5,
        repeated: 0,
        held: Number.POSITIVE_INFINITY,
        ended: false,
        kept: Buffer.from('out'),
      },
    },
    receives: { input: { used: 3, end: undefined, isEnded: false, rest: Buffer.from('in') } },
  };
  test.each<Codec>([
    ['at the node of the job', readSavedStreams, { ...endpoint, isSure: true }],
    [
      'at its home',
      readHomeStreams,
      { endpoint, orders: [{ signal: 'SIGINT' }], input: Buffer.from('typed'), ended: { status: 0, cpuTime: 1 } },
    ],
    [
      'at its home before the job has connected',
      readHomeStreams,
      { endpoint: undefined, orders: [], input: Buffer.alloc(0), ended: undefined },
    ],
  ])('round-trip, %s', (_where, read, value) => {
    expect(read(deserialize(serialize(value)))).toEqual(value);
    expect(() => read({ ...(value as object), orders: 'no', isSure: 1 })).toThrow(WireError);
  });
});

function* pathsOf(value: unknown, at: readonly string[] = []): Generator<readonly string[]> {
  yield at;
  if (typeof value === 'object' && value !== null)
    for (const [name, inner] of Object.entries(value)) yield* pathsOf(inner, [...at, name]);
}

function replaced(value: unknown, [first, ...rest]: readonly string[], other: unknown): unknown {
  if (first === undefined || typeof value !== 'object' || value === null) return other;
  const inner = replaced(Reflect.get(value, first), rest, other);
  return Array.isArray(value)
    ? value.map((item, index) => (String(index) === first ? inner : item))
    : { ...value, [first]: inner };
}
