// Tests which requests for overlay.tar get a node's secrets.
import { beforeEach, expect, it } from 'vitest';
import { OverlayAccess } from '../../../src/nodes/machines/overlay-access.ts';

let now: number;
let access: OverlayAccess;

beforeEach(() => {
  now = 1_000_000;
  access = new OverlayAccess({ now: () => now });
});

const n1 = { name: 'n1' };

it('each proof of boot is valid for one request', () => {
  for (let attempt = 0; attempt < 2; attempt++) {
    access.noteBooting('n1');
    expect(access.grant({ name: 'n2' })).toBe(false);
    expect([access.grant(n1), access.wasGranted('n1')]).toEqual([true, true]);
    expect([access.grant(n1), access.wasGranted('n1')]).toEqual([false, false]);
  }
});

it('a node that has proved no boot, or has started its root, gets nothing, however long it is silent', () => {
  access.noteBooting('n1');
  access.noteRunning('n1');
  now += 3_600_000;
  expect([access.grant(n1), access.grant({ name: 'n2' })]).toEqual([false, false]);
});
