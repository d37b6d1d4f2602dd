// Tests how features override the version of its image that a node boots.
import { describe, expect, it } from 'vitest';
import type { Node } from '../../../src/config/farm.ts';
import { BootVersions, type VersionPolicy } from '../../../src/nodes/images/boot-versions.ts';
import { imageUses, planRetention } from '../../../src/nodes/images/image-uses.ts';

const node = { name: 'n1', profile: { image: 'small' } } as Node;
const images = { current: (name: string) => `${name}/new`, exists: (version: string) => version !== 'small/removed' };
const next = (...policies: VersionPolicy[]) => new BootVersions(images, () => policies).next(node);

describe('the version that a node boots', () => {
  const rollout: VersionPolicy = { assign: () => ({ version: 'small/held', reason: 'is being rolled out' }) };
  const fallback: VersionPolicy = {
    trialOf: (_, version) =>
      version === 'small/held' ? { state: 'fell-back', failures: [], fallback: 'small/good' } : undefined,
  };

  it('is the current one unless a feature assigns another', () => {
    expect(next(fallback)).toBe('small/new');
    expect(next(rollout)).toBe('small/held');
  });

  it('is the fallback of the assigned version, whatever the order of the features', () => {
    expect([next(fallback, rollout), next(rollout, fallback)]).toEqual(['small/good', 'small/good']);
  });

  it('is never one that has been removed', () => {
    expect(next({ assign: () => ({ version: 'small/removed', reason: '' }) })).toBe('small/new');
  });
});

describe('the next boot', () => {
  const trial: VersionPolicy = { trialOf: () => ({ state: 'pending', failures: [], deadlineSeconds: 600 }) };
  const versions = new BootVersions(images, () => [trial]);

  it('names all that concerns it', () => {
    const claims = { keptOn: false, sleepsByQueue: true };
    expect(versions.nextBoot(node, { staged: 'small/next', hasWaitingRevert: true, claims }).why).toEqual([
      'small/new is the current version',
      'it has not been up on that version, so the boot is a trial',
      'small/next is only staged',
      'the boot reverts some of its own files',
      'the batch queue switches it on and off',
    ]);
  });

  it('names a staged version that is being rolled out as such', () => {
    const rollout: VersionPolicy = { upcoming: () => ({ version: 'small/next', reason: 'is being rolled out' }) };
    expect(new BootVersions(images, () => [rollout]).nextBoot(node, { staged: 'small/next' }).why).toEqual([
      'small/new is the current version',
      'small/next is being rolled out',
    ]);
  });

  it.each([
    ['open', 'it restarts, and the batch queue has yet to empty it'],
    ['drained', 'it restarts'],
  ] as const)('of a reserved node whose queue is %s says: %s', (queue, why) => {
    const claims = { reserved: { since: 0, reason: 'restarts' }, queue, sleepsByQueue: true };
    expect(versions.nextBoot(node, { claims }).why.at(-1)).toBe(why);
  });

  it('is no trial with a boot action', () => {
    expect(versions.nextBoot(node, { action: 'local' })).toMatchObject({
      isTrial: false,
      why: ['its boot action is local'],
    });
  });
});

it('gc keeps a version that a feature holds, and gives the reason', () => {
  const versions = ['bb', 'aa'].map((version) => ({
    image: 'small',
    version,
    directory: '',
    manifest: undefined,
    built: 0,
  }));
  const uses = imageUses(new Map(), [], [{ version: 'small/aa', reason: 'n1 can fall back to it' }]);
  expect(planRetention({ name: 'small', current: undefined, previous: undefined, versions }, uses, 0)).toEqual([
    { version: 'bb', why: [] },
    { version: 'aa', why: ['n1 can fall back to it'] },
  ]);
});
