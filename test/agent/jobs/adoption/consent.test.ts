// Tests which stays may be unprotected, and how the nodes that are always on become known.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { moveReasons } from '../../../../src/agent/balancing-rules/situation.ts';
import { consentedNodes, consentFor, protectionOf } from '../../../../src/agent/jobs/adoption/consent.ts';
import { readAlwaysOnFile } from '../../../../src/agent/membership/cluster-files.ts';

test.each([
  ['nothing', {}, []],
  ['mosrun --allow-unprotected', { allowsUnprotected: true }, [2, 3, 4]],
  ['mosrun -j', { jobNodes: [2, 3] }, [2, 3]],
  ['migrate', { chosenNode: 3 }, [3]],
  ['always_on and migrate', { alwaysOn: new Set([2]), chosenNode: 4 }, [2, 4]],
])('%s gives consent for the right nodes', (_, given, expected) => {
  const consent = {
    allowsUnprotected: false,
    jobNodes: [],
    chosenNode: undefined,
    alwaysOn: new Set<number>(),
    ...given,
  };
  expect([2, 3, 4].filter((node) => consentFor(consent, node) !== undefined)).toEqual(expected);
  expect([...(consentedNodes(consent) ?? [2, 3, 4])]).toEqual(expected);
});

test.each(moveReasons)('without consent, a move for the reason `%s` is protected or not made', (reason) => {
  expect(protectionOf({ hasConsent: false, canBeProtected: true, reason })).toBe('required');
  expect(protectionOf({ hasConsent: false, canBeProtected: false, reason })).toBeUndefined();
});

test('with consent, a stay begins protected unless it cannot be, or must free memory', () => {
  expect(protectionOf({ hasConsent: true, canBeProtected: true, reason: 'cost' })).toBe('preferred');
  expect(protectionOf({ hasConsent: true, canBeProtected: true, reason: 'memory' })).toBe('none');
  expect(protectionOf({ hasConsent: true, canBeProtected: false, reason: 'asked' })).toBe('none');
});

test('the list of nodes that are always on may be missing or have comments, and a wrong line is named', async () => {
  const path = join(mkdtempSync(join(tmpdir(), 'farm-always-on-')), 'list');
  expect(await readAlwaysOnFile(path)).toEqual([]);
  writeFileSync(path, '# the rack\n10.0.0.2\n\n 10.0.0.3 # new\n');
  expect(await readAlwaysOnFile(path)).toEqual(['10.0.0.2', '10.0.0.3']);
  writeFileSync(path, '10.0.0.2\nn3\n');
  await expect(readAlwaysOnFile(path)).rejects.toThrow(`${path}:2: this is not an address`);
});
