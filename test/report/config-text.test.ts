import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { keysAt } from '../../src/config/schema.ts';
import { configText, reportedKernelArgs, reportedKeys } from '../../src/report/config-text.ts';
import { bootEventFields } from '../../src/report/event-fields.ts';
import { TextFilter } from '../../src/report/text-filter.ts';

const filter = new TextFilter({ technical: new Set(), aliases: new Map(), personal: new Set() }, '/srv/farm');

it('a key that is not listed keeps no value, even a harmless one', () => {
  const unlisted = keysAt([]).filter((key) => !reportedKeys().includes(key));
  const text = configText(Object.fromEntries(unlisted.map((key) => [key, 12345])), filter);
  expect(text).toContain('domain: (left out)');
  expect(text).not.toContain('12345');
  expect(configText({ http_port: 12345 }, filter)).toBe('http_port: 12345\n');
});

it('a public map shows only its public keys, and a schema that two keys share is public only where it says so', () => {
  const node = { ip: 11, relay_port: { relay: 12 }, power: { ipmi: { cipher: 13, user: 14 } } };
  expect(configText({ nodes: { n1: node } }, filter).match(/\b1\d\b/g)).toEqual(['11', '13']);
});

it('the manual names every allowed key, kernel argument, event and field', () => {
  const page = readFileSync(new URL('../../docs/reference/commands/report.md', import.meta.url), 'utf8');
  const named = new Set([...page.matchAll(/`([^`]+)`/g)].flatMap(([, code = '']) => [code, ...code.split('.')]));
  const allowed = [
    ...reportedKeys().flatMap((key) => key.split('.').filter((part) => part !== '*')),
    ...reportedKernelArgs,
    ...[...bootEventFields].flat(2),
  ];
  expect([...new Set(allowed)].filter((name) => !named.has(name))).toEqual([]);
});
