// Compares docs/reference/farm.yaml.md with the schema: the page has every key, with choices and default.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { farmSchemas } from '../../src/config/schema.ts';
import { top } from './logged.ts';

const schemasByPath = farmSchemas().byPath;

/** The heading that documents each map, plus the table row for small maps without their own section. */
const places: Readonly<Record<string, readonly [heading: string, row?: string]>> = {
  '': ['Top level'],
  unknown: ['unknown'],
  tls: ['Top level', 'tls'],
  tftp: ['Top level', 'tftp'],
  nfs: ['Top level', 'nfs'],
  upload: ['Top level', 'upload'],
  swap: ['Top level', 'swap'],
  fallback: ['Top level', 'fallback'],
  node_logs: ['Top level', 'node_logs'],
  page: ['Top level', 'page'],
  'tags.*': ['vars'],
  backup: ['Top level', 'backup'],
  'backup.keep': ['Top level', 'backup'],
  ha: ['ha'],
  'ha.servers.*': ['ha'],
  'ha.servers.*.fence': ['ha', 'fence'],
  batch: ['Top level', 'batch'],
  'users.*': ['users and groups'],
  'groups.*': ['groups'],
  users_from_server: ['users from this server'],
  'networks.*': ['networks.NAME'],
  'networks.*.unknown': ['unknown'],
  'profiles.*': ['profiles.NAME'],
  'profiles.*.quota': ['profiles.NAME', 'quota'],
  'profiles.*.kiosk': ['profiles.NAME', 'kiosk'],
  'profiles.*.root_access': ['access'],
  'profiles.*.shared.*': ['access'],
  'profiles.*.openmosix': ['openmosix'],
  'profiles.*.interfaces.*': ['interfaces'],
  'profiles.*.interfaces.*.routes.*': ['interfaces', 'routes'],
  'profiles.*.mounts.*': ['mounts'],
  'profiles.*.disks.*': ['disks'],
  'profiles.*.power': ['profiles.NAME', 'power'],
  'profiles.*.power.wol': ['power'],
  'profiles.*.power.ipmi': ['power'],
  'profiles.*.power.redfish': ['power'],
  'rooms.*': ['rooms.NAME'],
  'nodes.*': ['nodes.NAME'],
  'nodes.*.quota': ['profiles.NAME', 'quota'],
  'nodes.*.openmosix': ['openmosix'],
  'nodes.*.relay_port': ['nodes.NAME', 'relay_port'],
  'nodes.*.interfaces.*': ['interfaces'],
  'nodes.*.interfaces.*.routes.*': ['interfaces', 'routes'],
  'nodes.*.mounts.*': ['mounts'],
  'nodes.*.disks.*': ['disks'],
  'nodes.*.power': ['profiles.NAME', 'power'],
  'nodes.*.power.wol': ['power'],
  'nodes.*.power.ipmi': ['power'],
  'nodes.*.power.redfish': ['power'],
};

const text = readFileSync(join(top, 'docs/reference/farm.yaml.md'), 'utf8');
const sections = new Map(text.split(/^##+ /m).map((section) => [section.split('\n', 1)[0] ?? '', section]));

/** Returns a section's table rows, indexed by each key in the first cell. */
function rowsOf(heading: string): ReadonlyMap<string, string> {
  const rows = (sections.get(heading) ?? '').split('\n').filter((line) => line.startsWith('| `'));
  return new Map(
    rows.flatMap((row) => [...(row.split('|')[1] ?? '').matchAll(/`([a-z_]+)`/g)].map(([, key = '']) => [key, row])),
  );
}

const names = (part: string, key: string): boolean => new RegExp(`(^|[^\\w])${key}($|[^\\w])`, 'm').test(part);

describe('docs/reference/farm.yaml.md', () => {
  it('covers every map in the schema', () => {
    expect(Object.keys(schemasByPath).sort()).toEqual(Object.keys(places).sort());
    expect(Object.values(places).filter(([heading]) => !sections.has(heading))).toEqual([]);
  });

  it.each(Object.entries(places))('documents every key of %j', (path, [heading, row]) => {
    const part = row === undefined ? (sections.get(heading) ?? '') : (rowsOf(heading).get(row) ?? '');
    expect(Object.keys(schemasByPath[path]?.shape ?? {}).filter((key) => !names(part, key))).toEqual([]);
  });

  it.each([
    'Top level',
    'users and groups',
    'groups',
    'users from this server',
    'ha',
    'networks.NAME',
    'profiles.NAME',
    'power',
    'openmosix',
    'interfaces',
    'mounts',
    'disks',
    'access',
    'rooms.NAME',
    'nodes.NAME',
  ])('has no key in %s that the schema lacks', (heading) => {
    const known = Object.entries(places).flatMap(([path, [place, row]]) =>
      place === heading && row === undefined ? Object.keys(schemasByPath[path]?.shape ?? {}) : [],
    );
    expect([...rowsOf(heading).keys()].filter((key) => !known.includes(key))).toEqual([]);
    expect(known.length).toBeGreaterThan(0);
  });

  it.each(['', 'users.*', 'networks.*', 'profiles.*', 'profiles.*.shared.*', 'nodes.*'])(
    'documents choices and defaults of %j',
    (path) => {
      const schema = schemasByPath[path] ?? z.object({});
      const { properties = {} } = z.toJSONSchema(schema, { io: 'input', unrepresentable: 'any' });
      const rows = rowsOf(places[path]?.[0] ?? '');
      const untold = Object.entries(properties).flatMap(([key, property]) => {
        const row = rows.get(key) ?? '';
        const { enum: choices = [], default: value } = Object(property);
        // The docs use larger units for bytes and seconds, and describe empty values in prose.
        const words = [
          ...choices,
          ...(typeof value === 'string' || typeof value === 'boolean' || (typeof value === 'number' && value < 40_000)
            ? [value]
            : []),
        ];
        // Keys common to nodes and profiles are documented under profiles.
        return row === '' || row.includes('as in profiles')
          ? []
          : words.filter((word) => word !== '' && !row.includes(String(word))).map((word) => `${key}: ${word}`);
      });
      expect(untold).toEqual([]);
    },
  );
});
