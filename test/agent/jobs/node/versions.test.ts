// Tests which nodes can restore a job dumped on another node.

import { describe, expect, test } from 'vitest';
import { ownVersions, parseFeatures, versionMismatch } from '../../../../src/agent/jobs/node/versions.ts';
import { versions } from '../../../support/fake-node.ts';

describe('a job dumped on another node', () => {
  test.each([
    ['a job from an equal node can be thawed', {}, undefined],
    [
      'a job from a node with another criu cannot be thawed',
      { criu: '3.17.1' },
      "its criu is version 4.1.1, but the job's node has 3.17.1",
    ],
    [
      'a job from a node without criu cannot be thawed',
      { criu: '' },
      "its criu is version 4.1.1, but the job's node has none",
    ],
    [
      'a job from a processor that can do more cannot be thawed',
      { features: ['sse', 'sse2', 'avx2'] },
      'its CPU lacks avx2',
    ],
    ['a job from a processor that can do less can be thawed', { features: ['sse'] }, undefined],
    ['a job from a node under a hypervisor can be thawed', { features: ['sse', 'hypervisor'] }, undefined],
    [
      'a job from a node with newer microcode can be thawed',
      { features: ['sse', 'md_clear', 'flush_l1d', 'hwp', 'ept'] },
      undefined,
    ],
    [
      'a job from a node with another job protocol cannot be thawed',
      { agent: '0.2.0' },
      'its version of farm differs (job protocol 0.1.0 instead of 0.2.0)',
    ],
  ])('%s', (_what, there, expected) => {
    expect(versionMismatch(versions, { ...versions, ...there })).toBe(expected);
  });

  test('the checkpoints of every release have today’s job protocol', async () => {
    const own = await ownVersions('4.1.1', 'mos');
    const released = { ...own, agent: '0.1.0' };
    expect(own).toEqual(released);
    expect(versionMismatch(own, released)).toBeUndefined();
  });

  test('the flags of the first CPU are read', () => {
    expect(parseFeatures('processor\t: 0\nflags\t\t: fpu sse sse2\nbugs\t\t:\n')).toEqual(['fpu', 'sse', 'sse2']);
    expect(parseFeatures('')).toEqual([]);
  });
});
