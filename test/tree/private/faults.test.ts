// Private trees on a disk that fails or loses its power: what a client was told is stored, is there.
// FARM_FAULTS=1000 tries so many random courses of events instead of a few.

import { createHash } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { atOnce } from '../../../src/base/steps.ts';
import type { Base } from '../../../src/tree/base.ts';
import type { Nfs3Client } from '../../support/nfs3-client.ts';
import { type Call, RecordedDisk } from '../../support/recorded-disk.ts';
import { client as node, testDisk, testImage } from '../fixtures.ts';

const courses = Number(process.env['FARM_FAULTS'] ?? 1);
const seeds = Array.from({ length: courses }, (_, index) => index + 1);
const cutsInCourse = 12;
const actionsInCourse = 20;

interface Kept {
  readonly bytes: Buffer;
  readonly mode: number;
}
type State = ReadonlyMap<string, Kept>;

type Action =
  | { readonly kind: 'write'; readonly name: string; readonly at: number; readonly bytes: Buffer }
  | { readonly kind: 'resize'; readonly name: string; readonly size: number }
  | { readonly kind: 'mode'; readonly name: string; readonly mode: number }
  | { readonly kind: 'rename'; readonly name: string; readonly to: string }
  | { readonly kind: 'remove'; readonly name: string };

const names = ['a', 'b', 'c', 'image-1', 'image-2'];
const layout = { 'image-1': 'first of the image '.repeat(500), 'image-2': 'second '.repeat(1000) };
const initial: State = new Map(Object.entries(layout).map(([name, text]) => [name, { bytes: Buffer.from(text), mode: 0o644 }]));

/** Returns numbers from 0 to 1, always the same for one seed (mulberry32). */
function numbers(seed: number): () => number {
  let state = seed;
  return () => {
    state = (state + 0x6d2b_79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
}

function choose(state: State, random: () => number): Action {
  const below = (end: number) => Math.floor(random() * end);
  const any = names[below(names.length)] ?? 'a';
  const there = [...state.keys()][below(state.size)];
  const kind = below(8);
  if (there === undefined || kind < 3) return { kind: 'write', name: any, at: below(12_000), bytes: Buffer.alloc(1 + below(5000), 1 + below(255)) };
  if (kind < 5) return { kind: 'resize', name: there, size: below(3) === 0 ? 0 : below(12_000) };
  if (kind === 5) return { kind: 'mode', name: there, mode: 0o600 + below(64) };
  return kind === 6 && there !== any ? { kind: 'rename', name: there, to: any } : { kind: 'remove', name: there };
}

function changed(state: State, action: Action): State {
  const next = new Map(state);
  const { bytes, mode } = state.get(action.name) ?? { bytes: Buffer.alloc(0), mode: 0o644 };
  const sized = (size: number) => Buffer.concat([bytes.subarray(0, size), Buffer.alloc(Math.max(0, size - bytes.length))]);
  if (action.kind === 'write') {
    const text = sized(Math.max(bytes.length, action.at + action.bytes.length));
    action.bytes.copy(text, action.at);
    next.set(action.name, { bytes: text, mode });
  } else if (action.kind === 'resize') next.set(action.name, { bytes: sized(action.size), mode });
  else if (action.kind === 'mode') next.set(action.name, { bytes, mode: action.mode });
  else next.delete(action.name);
  if (action.kind === 'rename') next.set(action.to, { bytes, mode });
  return next;
}

/** Does one action as a client does: calls that failed and writes that were lost are repeated. */
async function perform(client: Nfs3Client, root: Buffer, action: Action, isRepeated: boolean): Promise<void> {
  for (let tries = isRepeated ? 1 : 0; tries < 6; tries += 1) if (await isDone(client, root, action, tries > 0)) return;
  throw new Error(`${action.kind} ${action.name} fails again and again`);
}

const noEntry = 2;

async function isDone(client: Nfs3Client, root: Buffer, action: Action, isRepeated: boolean): Promise<boolean> {
  if (action.kind === 'remove' || action.kind === 'rename') {
    const { status } = await (action.kind === 'remove' ? client.remove(root, action.name) : client.rename(root, action.name, root, action.to));
    return status === 0 || (isRepeated && status === noEntry);
  }
  const { handle } = action.kind === 'write' ? await client.create(root, action.name, { mode: 0o644 }) : await client.lookup(root, action.name);
  if (handle === undefined) return false;
  if (action.kind === 'resize') return (await client.setattr(handle, { size: action.size })).status === 0;
  if (action.kind === 'mode') return (await client.setattr(handle, { mode: action.mode })).status === 0;
  const written = await client.write(handle, action.at, action.bytes);
  const { status, verifier } = await client.commit(handle);
  return written.status === 0 && status === 0 && verifier?.equals(written.verifier ?? Buffer.alloc(0)) === true;
}

async function found(client: Nfs3Client, root: Buffer): Promise<State> {
  const state = new Map<string, Kept>();
  for (const name of names) {
    const { handle } = await client.lookup(root, name);
    if (handle === undefined) continue;
    const { data = Buffer.alloc(0) } = await client.read(handle, 0, 65_536);
    const { attributes } = await client.getattr(handle);
    state.set(name, { bytes: data.subarray(0, attributes?.size ?? 0), mode: attributes?.mode ?? 0 });
  }
  return state;
}

function described(state: State): Record<string, string> {
  return Object.fromEntries(
    [...state]
      .sort()
      .map(([name, { bytes, mode }]) => [name, `${mode.toString(8)} ${bytes.length} ${createHash('sha256').update(bytes).digest('hex').slice(0, 8)}`]),
  );
}

let disk: RecordedDisk | undefined;
let scratch: string;
beforeEach(() => {
  scratch = mkdtempSync('/dev/shm/farm-faults-'); // in memory, because the disk is imagined here
});
afterEach(() => {
  disk?.end();
  vi.resetModules();
  rmSync(scratch, { recursive: true });
});

/** Loads the modules anew, so that they use the recorded disk. */
async function world(top: string) {
  vi.resetModules();
  disk = new RecordedDisk(top);
  const { PrivateStore } = await import('../../../src/tree/private/private-store.ts');
  const { LayeredTree } = await import('../../../src/tree/private/layered-tree.ts');
  const { OpenFiles } = await import('../../../src/tree/open-files.ts');
  const { nfsWorld } = await import('../../support/nfs-world.ts');
  const open = (directory: string, base: Base) => {
    const store = atOnce(PrivateStore.opening(directory, base, node));
    const tree = new LayeredTree({ store, client: node, imageFiles: new OpenFiles(), clock: { now: () => 0 }, disk: testDisk() });
    return { store, ...nfsWorld(tree) };
  };
  return { disk, open };
}

describe.each(seeds)('course %i', (seed) => {
  const base = testImage('test/000000000001', layout);

  test('after a power failure at any moment, a client that repeats its last call finds everything', async () => {
    const random = numbers(seed);
    const top = join(mkdtempSync(join(scratch, 'server-')), 'n1');
    const { disk: recorded, open } = await world(top);
    const { client, root, store, faults } = open(top, base);
    const course: { readonly action: Action; readonly state: State; readonly end: number }[] = [];
    let state = initial;
    for (let index = 0; index < actionsInCourse; index++) {
      const action = choose(state, random);
      await perform(client, root, action, false);
      state = changed(state, action);
      course.push({ action, state, end: recorded.steps.length });
    }
    expect(faults).toEqual([]);
    for (let cut = 0; cut < cutsInCourse; cut++) {
      const count = Math.floor(random() * (recorded.steps.length + 1));
      const place = join(mkdtempSync(join(scratch, 'server-')), 'n1');
      recorded.cut(count, place, random);
      const again = open(place, base);
      const next = course.find(({ end }) => end > count);
      if (next !== undefined) await perform(again.client, again.root, next.action, true);
      const expected = next?.state ?? state;
      expect(described(await found(again.client, again.root)), `cut after ${count} steps, ${next?.action.kind} ${next?.action.name}`).toEqual(
        described(expected),
      );
      await again.store.close();
    }
    await store.close();
  });

  const faults: readonly (readonly [Call, 'EIO' | 'ENOSPC' | 'EDQUOT' | 'EMFILE'])[] = [
    ['write', 'ENOSPC'],
    ['write', 'EDQUOT'],
    ['truncate', 'EIO'],
    ['sync', 'EIO'],
    ['sync', 'ENOSPC'],
    ['rename', 'EIO'],
    ['close', 'EIO'],
    ['open', 'EMFILE'],
  ];
  test.each(faults)('after a failed %s (%s), a client that repeats what failed finds everything, also after a power failure', async (call, code) => {
    const random = numbers(seed);
    const top = join(mkdtempSync(join(scratch, 'server-')), 'n1');
    const { disk: recorded, open } = await world(top);
    const { client, root, store } = open(top, base);
    recorded.fail({ call, code, after: call === 'rename' ? 0 : Math.floor(random() * 10) });
    let state = initial;
    for (let index = 0; index < actionsInCourse || (recorded.isWaiting && index < 10 * actionsInCourse); index++) {
      const action = choose(state, random);
      await perform(client, root, action, false);
      state = changed(state, action);
      expect(described(await found(client, root)), `${index}: ${action.kind} ${action.name}`).toEqual(described(state));
    }
    expect(recorded.isWaiting).toBe(false);
    const place = join(mkdtempSync(join(scratch, 'server-')), 'n1');
    recorded.cut(recorded.steps.length, place, random);
    const again = open(place, base);
    expect(described(await found(again.client, again.root))).toEqual(described(state));
    await again.store.close();
    await store.close();
  });
});
