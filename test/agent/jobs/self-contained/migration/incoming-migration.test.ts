// Tests that a migration target closes the stream itself: once it stops reading, it cannot see the source close.

import { duplexPair } from 'node:stream';
import { expect, test } from 'vitest';
import type { ArrivingJob, JobEngine } from '../../../../../src/agent/jobs/self-contained/job/types.ts';
import { IncomingMigration } from '../../../../../src/agent/jobs/self-contained/migration/incoming-migration.ts';
import { write } from '../../../../../src/agent/jobs/self-contained/migration/lines.ts';
import { FarmError } from '../../../../../src/base/errors.ts';
import { defaultJobOptions, initialJobMetadata } from '../../../../../src/cluster/messages/job-metadata.ts';
import { jobSpec } from '../../../../support/fake-engine.ts';

const positions = { input: 0, inputEnded: false, output: 0, errors: 0, control: 0, events: 0 };

test.each([
  ['has come', undefined],
  ['cannot be restored', new FarmError('job.unrestorable', 'not here')],
])('the migration stream is closed when a job %s, although the source leaves it open', async (_name, failure) => {
  const [source, target] = duplexPair();
  let said = '';
  source.on('data', (text: Buffer) => {
    said += text;
  });
  const arriving: Partial<ArrivingJob> = {
    restore: async () => (failure === undefined ? undefined : Promise.reject(failure)),
  };
  const engine: Pick<JobEngine, 'receive'> = { receive: async () => arriving as ArrivingJob };
  const header = {
    move: { from: 2, incarnation: 1, serial: 1 },
    spec: jobSpec(2, 100),
    luggage: initialJobMetadata(defaultJobOptions),
  };
  const ended = new Promise<string>((resolve) => {
    new IncomingMigration(header, target, {
      engine,
      fault() {},
      after: Promise.resolve(),
      onDone: (why = 'complete') => resolve(why),
    });
  });
  await write(source, `${JSON.stringify({ positions, images: 1, unread: 0 })}\nx`);
  expect(await ended).toBe(failure?.message ?? 'complete');
  await expect.poll(() => target.destroyed).toBe(true);
  expect(
    said
      .trimEnd()
      .split('\n')
      .map((line) => JSON.parse(line).ok),
  ).toEqual([true, failure === undefined]);
});
