// A reader that remembers its last rendering, and sends only the changes, gives the same files as a fresh one.
import { mkdirSync, mkdtempDisposableSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { deserialize, serialize } from 'node:v8';
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { runToCompletion } from '../../src/base/steps.ts';
import { loadFarm, parseFarm } from '../../src/config/config.ts';
import { applyingChanges, farmChanges, type RenderedFarm, reusing } from '../../src/overlays/farm-changes.ts';
import { renderFarmOverlay } from '../../src/overlays/farm-overlay.ts';
import { overlayLayout } from '../../src/overlays/layout.ts';
import { type ChangesReading, type FarmReadRequest, farmChangesReader, readFarm } from '../../src/overlays/reading.ts';
import { RenderMemory } from '../../src/templating/render-memory.ts';
import type { OverlayFile } from '../../src/vfs/graft.ts';

const builtinOverlays = ['userdb', 'ssh/authorized_keys.d'].map((path) =>
  join(import.meta.dirname, '../../templates/root/etc', path),
);
const sshKey = 'ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl';

/** The values that each part of the farm can have. A part that is '' is absent. */
const choices: Readonly<Record<string, readonly string[]>> = {
  name: ['lab', 'hall'],
  motto: ['one', 'two'],
  staff: ['3000', '3001'],
  nodes: [
    '',
    'n1: { id: 1, ip: 10.11.0.11, mac: "52:54:00:00:00:01" }',
    'n1: { id: 1, ip: 10.11.0.12, mac: "52:54:00:00:00:01", vars: { motto: own } }',
    'not valid',
  ],
  ann: ['uid: 1001', 'uid: 1003', 'uid: 1001, group: staff', ''],
  bea: ['uid: 1002', 'uid: 1002, full_name: Bea', 'uid: 1002, groups: [staff]', ''],
  password: ['', ', password: "$6$first$hash"', ', password: "$6$other$hash"'],
  keys: ['', `, ssh_keys: ["${sshKey} a"]`, `, ssh_keys: ["${sshKey} b"]`],
  status: ['', ', locked: true', ', expires: 2031-08-01', ', must_change_password: true', ', quota: none'],
  mode: ['644', '600'],
  template: ['{{user.uid}}', '{{!-- mode=0640 --}}\n{{user.uid}}', '{{user.password}}', 'plain', '{{#if', ''],
};

/** Templates that read more than their own account, in ways that are easy to miss. */
const sly = [
  '{{vars.motto}}',
  '{{#if node}}{{node.address}}{{/if}}',
  '{{#if user.locked}}{{farm.name}}{{/if}}',
  '{{#with user}}{{../farm.name}}{{/with}}',
  '{{#each user.sshKeys}}{{@root.farm.name}}{{/each}}',
  '{{lookup (lookup this "farm") "name"}}',
  '{{#each users}}{{name}}{{#if password}}{{password}}{{/if}}{{/each}}',
  '{{#*inline "all"}}{{#each groups}}{{gid}}{{/each}}{{/inline}}{{> all}}',
];
/** The name of a template decides for whom it is rendered. */
const names = ['{{user.name}}', '{{node.name}}', '{{group.name}}', 'once', 'once$$HOST=n1$$'];

type Parts = Record<string, string | undefined>;

function firstParts(): Parts {
  return Object.fromEntries(Object.entries(choices).map(([part, [first]]) => [part, first]));
}

function write(directory: string, { name, motto, staff, nodes, ann, bea, ...parts }: Parts): void {
  const { password, keys, status, template, mode = '' } = parts;
  const users = [ann && `  ann: { ${ann}${password}${keys}${status} }\n`, bea && `  bea: { ${bea}${password} }\n`];
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: ${name}\nsealed: false\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n` +
      `vars: { motto: ${motto} }\ngroups: { staff: { gid: ${staff} } }\nnodes: { ${nodes} }\nusers:\n${users.join('')}`,
  );
  const path = join(directory, 'overlays/root/of-{{user.name}}.hbs');
  mkdirSync(dirname(path), { recursive: true });
  rmSync(path, { force: true });
  if (template) writeFileSync(path, template, { mode: Number.parseInt(mode, 8) });
}

it('after any edits, the remembering reader has the farm, files and faults of a fresh one', async () => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'farm-incremental-'));
  const directory = top.path;
  const parts = firstParts();
  mkdirSync(join(directory, 'state'));
  write(directory, parts);
  for (const [index, text] of sly.entries())
    for (const name of names) writeFileSync(join(directory, `overlays/root/${index}-${name}.hbs`), text);
  const readChanges = farmChangesReader();
  let request: FarmReadRequest = {
    directory,
    builtinOverlays,
    accounts: undefined,
    key: Buffer.alloc(32),
    before: new Map(),
  };
  let read: RenderedFarm | undefined;
  const edit = fc.oneof(
    ...Object.entries(choices).map(([part, values]) => fc.tuple(fc.constant(part), fc.constantFrom(...values))),
  );
  // All runs go on from the one before, so the reader has a long past.
  const property = fc.property(edit, ([part, value]) => {
    write(directory, { ...parts, [part]: value });
    if (value === 'not valid') {
      expect(() => readChanges(request)).toThrow('nodes');
      return;
    }
    parts[part] = value;
    const { changes, faults }: ChangesReading = deserialize(serialize(readChanges(request)));
    read = runToCompletion(applyingChanges(read, changes));
    // The remembered lines of users are not used for a file with this directive.
    writeFileSync(join(directory, 'farm.yaml'), `%YAML 1.2\n---\n${readFileSync(join(directory, 'farm.yaml'))}`);
    const fresh = readFarm(request);
    expect(JSON.stringify([read.files, faults])).toBe(JSON.stringify([fresh.files, fresh.faults]));
    expect(read.farm).toEqual(fresh.farm);
    request = { ...request, before: fresh.good };
  });
  await fc.assert(property, { endOnFailure: true });
});

it("a new password renders only that user's files again, sends only one, and leaves the layout", () => {
  using top = mkdtempDisposableSync(join(tmpdir(), 'farm-incremental-'));
  const directory = top.path;
  const options = { directory, builtinOverlays, key: Buffer.alloc(32), memory: new RenderMemory() };
  const render = (hash: string): RenderedFarm => {
    write(directory, { ...firstParts(), ann: `uid: 1001, password: "$6$salt$${hash}"` });
    const farm = loadFarm(directory);
    return { farm, files: renderFarmOverlay({ ...options, farm, hostKey: () => ({ private: '', public: '' }) }).files };
  };
  const before = render('first');
  const after = render('second');
  const newFiles = ({ files }: RenderedFarm) =>
    files.filter((file) => !before.files.includes(file)).map(({ path }) => path);
  expect(newFiles(after)).toEqual(['1001.user', '1001.user-privileged', 'ann.user', 'ann.user-privileged', 'of-ann']);
  for (const steps of [applyingChanges(before, farmChanges(before, after)), reusing(before, after)]) {
    const received = runToCompletion(steps);
    expect(newFiles(received)).toEqual(['ann.user-privileged']);
    expect(received.farm.users.filter((user) => !before.farm.users.includes(user))).toMatchObject([{ name: 'ann' }]);
  }
  expect(overlayLayout(after.files)).toEqual(overlayLayout(before.files));
});

const link = (path: string, target = ''): OverlayFile => ({
  path,
  mode: 0,
  uid: 0,
  gid: 0,
  size: 0,
  body: { kind: 'symlink', target },
});

it('changes carry a long list in several chunks, and are refused for another list', () => {
  const files = Array.from({ length: 600 }, (_, index) => link(String(index)));
  const farm = parseFarm('name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }', '/farm');
  const changes = farmChanges(undefined, { farm, files });
  expect([...applyingChanges(undefined, changes)]).toHaveLength(3);
  expect(runToCompletion(applyingChanges(undefined, changes))).toEqual({ farm, files });
  expect(() => runToCompletion(applyingChanges({ farm, files }, changes))).toThrow('not of 600');
});

it('the layout changes with a new directory, and with a file in the way of one', () => {
  const files = [link('etc/a/b'), link('etc/c')];
  const layouts = [[], [link('etc/d')], [link('opt/d')], [link('etc/a')], [link('etc/a', 'c')]].map((more) =>
    overlayLayout([...files, ...more]).join(),
  );
  expect(layouts.map((layout) => layouts.indexOf(layout))).toEqual([0, 0, 2, 3, 4]);
});
