// Tests what users need for Podman: subordinate ids, a place for layers, and doctor's checks.
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { beforeEach, expect, it } from 'vitest';
import { builtinOverlays } from '../../src/cli/package.ts';
import { lastId } from '../../src/cluster/user-ids.ts';
import { parseFarm } from '../../src/config/config.ts';
import { subordinateRanges } from '../../src/config/edit/history/subordinate-ranges.ts';
import { tagClient } from '../../src/config/farm.ts';
import { assignRanges, firstIdOf, rangeCount } from '../../src/config/users/subordinate-ids.ts';
import { containerFindings } from '../../src/doctor/images/containers.ts';
import { trialOverlay } from '../../src/overlays/farm-overlay.ts';
import { filesOfClient } from '../../src/templating/for-unfs3.ts';
import { rackYaml } from '../support/rack-yaml.ts';

const record = 'state/accounts/subordinate-ids.json';
let directory: string;

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'farm-containers-'));
  mkdirSync(join(directory, 'state'));
  return () => rmSync(directory, { recursive: true });
});

function put(name: string, text = ''): void {
  mkdirSync(dirname(join(directory, name)), { recursive: true });
  writeFileSync(join(directory, name), text);
}

function farmOf(uids: readonly number[], n1 = '') {
  const users = uids.map((uid) => `u${uid}: { uid: ${uid} }`);
  return parseFarm(`${rackYaml('', n1)}users: { ${users.join(', ')} }\n`, directory);
}

/** Returns the file of n1 and of n9. */
function rendered(path: string, ...settings: Parameters<typeof farmOf>) {
  const farm = farmOf(...settings);
  const { files, faults } = trialOverlay(farm, directory, builtinOverlays);
  expect(faults).toEqual([]);
  return farm.nodes.map((node) => {
    const body = filesOfClient(files, tagClient(farm, node)).get(path)?.body;
    return body?.kind === 'bytes' ? body.bytes.toString() : undefined;
  });
}

const from = (first: number, count: number, step = 1) => Array.from({ length: count }, (_, at) => first + at * step);

it.each(['etc/subuid', 'etc/subgid'])('gives all nodes the same %s, and none without users', (path) => {
  const text = 'u1000:2147483648:65536\nu1002:2147614720:65536\n';
  expect(rendered(path, [1000, 1002])).toEqual([text, text]);
  expect(rendered(path, [])).toEqual([undefined, undefined]);
});

it('gives 30,000 users with low and high uids a range each, above all uids and below -2', () => {
  const uids = [...from(1000, 15_000), ...from(100_000, 14_999, rangeCount), lastId];
  const firsts = [...assignRanges(uids, new Map()).values()].map(firstIdOf);
  expect(new Set(firsts).size).toBe(30_000);
  expect(firsts.filter((id) => id <= lastId || id % 65_536 !== 0 || id + 65_536 > 2 ** 32 - 2)).toEqual([]);
});

it("keeps each user's range while others with the same preference come and go", () => {
  const low = 1005;
  const middle = 1005 + 2 * rangeCount;
  const high = 1005 + 9 * rangeCount;
  const seen = new Map<number, number | undefined>();
  for (const uids of [[high], [low, high], [low], [middle], [low, middle, high]]) {
    const { ranges, warnings } = subordinateRanges(farmOf(uids), true);
    expect(warnings).toEqual([]);
    for (const uid of uids) {
      if (!seen.has(uid)) seen.set(uid, ranges.get(uid));
      expect(ranges.get(uid)).toBe(seen.get(uid));
    }
  }
  expect(new Set(seen.values()).size).toBe(3);
  expect(rendered('etc/subuid', [low])[0]).toBe(`u${low}:${firstIdOf(seen.get(low) ?? 0)}:65536\n`);
});

it("takes a removed user's range only when no other is free, and leaves users out after that", () => {
  const removed = 5_000_000;
  const added = 6_000_000;
  const surplus = 7_000_000;
  const ranges = assignRanges([...from(1001, rangeCount - 1), added, surplus], new Map([[removed, 0]]));
  expect([removed, added, surplus].map((uid) => ranges.get(uid))).toEqual([undefined, 0, undefined]);
});

it('records nothing for low uids, and warns of a damaged record', () => {
  subordinateRanges(farmOf([1000, 33_766]), true);
  expect(existsSync(join(directory, record))).toBe(false);
  put(record, '{');
  expect(subordinateRanges(farmOf([1000]), true)).toEqual({
    ranges: new Map([[1000, 0]]),
    warnings: [expect.stringContaining('subordinate-ids.json is damaged')],
  });
});

it('puts layers on the first scratch disk, and otherwise into /tmp', () => {
  const disks = 'disks: { a: { device: /dev/sda, swap: 1g }, b: { device: /dev/sdb, scratch: /fast } }';
  const places = rendered('usr/share/containers/storage.conf', [1000], disks).map(
    (text) => /^rootless_storage_path = "(.*)"$/m.exec(text ?? '')?.[1],
  );
  expect(places).toEqual(['/fast/farm-containers/$UID', '/tmp/farm-containers/$UID']);
});

it("resets root's directories for users, in a file that only newer versions of Podman read", () => {
  const path = 'usr/share/containers/storage.rootless.conf.d/00-farm.conf';
  expect(rendered(path, [1000])[0]).toMatch(/^runroot = ""\ngraphroot = ""\n$/m);
  expect(rendered('usr/share/containers/storage.conf', [1000])[0]).toMatch(
    /^runroot = "\/run\/.*\ngraphroot = "\/var\//m,
  );
});

it('has doctor say what keeps users from running Podman', () => {
  const farm = farmOf([1000]);
  const warnings = () =>
    containerFindings(farm, trialOverlay(farm, directory, builtinOverlays)).map(({ message }) => message);
  const root = 'images/debian-13/current/root';
  expect(warnings()).toEqual([]);
  put(`${root}/usr/bin/podman`);
  expect(warnings()).toEqual(['only root can run Podman: image debian-13 has no newuidmap']);
  put(`${root}/usr/bin/newuidmap`);
  put(`${root}/etc/containers/storage.conf`, '# rootless_storage_path = "/a"\n');
  expect(warnings()).toEqual([expect.stringContaining("of image debian-13 leaves users' layers in their homes")]);
  put('overlays/root/etc/containers/storage.conf', '[storage]\nrootless_storage_path = "/a/$UID"\n');
  expect(warnings()).toEqual([]);
});
