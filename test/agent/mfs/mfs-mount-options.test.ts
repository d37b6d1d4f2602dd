// The mount options of /mfs, and their cache time in farm.yaml, openmosix.config and the agent.
import { expect, test } from 'vitest';
import { maxMfsCacheSeconds, mfsOptions } from '../../../src/agent/mfs/mount-options.ts';
import { readNodeConfig } from '../../../src/agent/settings/openmosix-config.ts';
import { openmosixLines, openmosixSchema } from '../../../src/config/openmosix-setting.ts';

test('/mfs caches nothing by default', () => {
  expect(mfsOptions(0)).toMatch(/,noac,lookupcache=none,nordirplus,/);
  expect(mfsOptions(0)).not.toMatch(/ac(?:reg|dir)m/);
});

test('the kernel grants no lock in /mfs by itself', () => {
  for (const seconds of [0, 3]) expect(mfsOptions(seconds)).not.toMatch(/nolock|local_lock/);
});

test('MFSCACHE caches names, attributes and listings, but never negative lookups or writes', () => {
  const options = mfsOptions(3).split(',');
  for (const option of ['sync', 'lookupcache=positive', 'acregmin=3', 'acregmax=3', 'acdirmin=3', 'acdirmax=3'])
    expect(options).toContain(option);
  for (const option of ['noac', 'nordirplus', 'nocto']) expect(options).not.toContain(option);
});

test('farm.yaml, openmosix.config and the agent accept the same maximum', () => {
  const [{ key, value } = { key: '', value: '' }] = openmosixLines(
    openmosixSchema.parse({ mfs_cache: maxMfsCacheSeconds }),
  );
  expect([key, value]).toEqual(['MFSCACHE', '60']);
  expect(readNodeConfig(new Map([[key, value]])).mfsCache).toBe(60);
  expect(readNodeConfig(new Map()).mfsCache).toBe(0);
  expect(() => readNodeConfig(new Map([[key, '61']]))).toThrow('MFSCACHE is "61"');
  expect(openmosixSchema.safeParse({ mfs_cache: maxMfsCacheSeconds + 1 }).success).toBe(false);
});
