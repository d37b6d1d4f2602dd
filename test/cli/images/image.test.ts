// Runs farm image on a farm with three nodes and fake images.
import {
  appendFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Command } from 'commander';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { imageCommand } from '../../../src/cli/images/image.ts';
import { openBuildDirectory, removeBuild } from '../../../src/image/publish.ts';
import { generateImageKey } from '../../../src/image/sign.ts';
import { makeImage } from '../../support/made-image.ts';
import { needs } from '../../support/needs.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-image-'));
const images = join(directory, 'images');
afterAll(() => rmSync(directory, { recursive: true }));

let a = '';
let b = '';
let c = '';
const day = (of: number): number => Date.UTC(2026, 0, of, 12);
const small = (content: string, of: number) =>
  makeImage(images, {
    name: 'small',
    files: { 'etc/issue': content, [`etc/${content}`]: '' },
    packages: { bash: `5.${of}`, [content]: '1' },
    built: day(of),
  });

beforeAll(async () => {
  [a, b, c] = [await small('one', 1), await small('two', 2), await small('three', 3)];
  renameSync(images, join(directory, 'made'));
});
beforeEach(() => {
  for (const name of ['images', 'state']) rmSync(join(directory, name), { recursive: true, force: true });
  cpSync(join(directory, 'made'), images, { recursive: true, preserveTimestamps: true, verbatimSymlinks: true });
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: lab
networks:
  main: { interface: eth1, address: 10.11.0.1/16, range: 10.11.0.10-10.11.3.250 }
profiles:
  default: { image: small }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.11 }
`,
  );
});
afterEach(() => {
  process.exitCode = undefined;
});

/** Writes the first entry of a private tree, as if the node had booted `version`. */
function booted(node: string, version: string): void {
  const place = join(directory, 'state/private', node);
  mkdirSync(place, { recursive: true });
  writeFileSync(
    join(place, 'journal'),
    `${JSON.stringify([{ start: { version, epoch: 1, format: 2, next: 2_147_483_648 } }])}\n`,
  );
}

async function farm(...words: string[]): Promise<string> {
  const written: string[] = [];
  const collect = (part: unknown): boolean => written.push(String(part)) > 0;
  const spies = [
    vi.spyOn(process.stdout, 'write').mockImplementation(collect),
    vi.spyOn(process.stderr, 'write').mockImplementation(() => true),
    vi.spyOn(console, 'log').mockImplementation((part) => void written.push(`${part}\n`)),
  ];
  try {
    const program = new Command('farm').option('-C, --directory <dir>').addCommand(imageCommand());
    await program.parseAsync(['-C', directory, 'image', ...words], { from: 'user' });
  } finally {
    for (const spy of spies) spy.mockRestore();
  }
  return written.join('');
}

const inSmall = (): readonly string[] => readdirSync(join(images, 'small')).sort();
const current = (name = 'small'): string => readlinkSync(join(images, name, 'current'));

describe('farm image list', () => {
  it('shows every version, newest first, and what uses it', async () => {
    booted('n1', `small/${a}`);
    const lines = (await farm('list')).split('\n');
    expect(lines[0]).toMatch(
      /^IMAGE +VERSION +STATE +SIZE +KERNEL +BUILT +RUNNING ON +NEXT BOOT OF +PRIVATE FILES OF$/,
    );
    expect(lines[1]).toMatch(
      new RegExp(`^small  ${c}  current +\\d+ +6\\.12\\.1-amd64  2026-01-03 12:00 UTC +n\\[1-2\\]$`),
    );
    expect(lines[2]).toMatch(new RegExp(`^small  ${b}  previous `));
    expect(lines[3]).toMatch(new RegExp(`^small  ${a}  old .* n1$`));
    expect(JSON.parse(await farm('list', 'small', '--json'))[2]).toMatchObject({
      version: a,
      state: 'old',
      written: ['n1'],
      boots: [],
      damaged: false,
    });
  });

  it('reports an image that nodes need but that is not built', async () => {
    appendFileSync(
      join(directory, 'farm.yaml'),
      `  n3: { id: 3, mac: "52:54:00:00:00:03", ip: 10.11.0.12, profile: default }\n`,
    );
    rmSync(images, { recursive: true });
    expect(await farm('list')).toMatch(/^No image yet\. Make one with: .*farm image build small\n$/);
    await makeImage(images, { name: 'other', files: {} });
    expect(await farm('list')).toContain(
      'small: this image is not built, but n[1-3] would boot it; run: farm image import small SOURCE;',
    );
  });

  it('lists a damaged version with the others', async () => {
    writeFileSync(join(images, 'small', b, 'manifest.json'), '{"contents":');
    expect(await farm('list')).toMatch(new RegExp(`small  ${b}  damaged`));
  });

  it('suggests the nearest name for one that does not exist', async () => {
    await expect(farm('list', 'smal')).rejects.toMatchObject({
      code: 'image.unknown',
      message: 'there is no image smal (did you mean small?)',
      hint: 'the images are: small',
    });
  });
});

describe('farm image use and rollback', () => {
  it('switch the current version back and forth', async () => {
    expect(await farm('use', `small/${a.slice(0, 5)}`)).toBe(
      `image small: ${a} is now current instead of ${c}; n[1-2] get it at their next boot\n`,
    );
    expect(current()).toBe(a);
    expect(await farm('use', `small/${a}`)).toBe(`image small: ${a} is current already\n`);
    expect(await farm('rollback', 'small')).toContain(`${c} is now current instead of ${a}`);
    expect(await farm('rollback', 'small')).toContain(`${a} is now current instead of ${c}`);
    expect(current()).toBe(a);
    expect(inSmall()).toEqual([a, b, c, 'current', 'previous'].sort());
  });

  it.each([
    ['small', 'image.version', /names no version/],
    ['small/', 'image.version', /has no version $/],
    ['small/zz', 'image.version', /has no version zz/],
    ['small/../small', 'image.version', /has no version/],
    ['smell/aa', 'image.unknown', /did you mean small\?/],
  ])('refuse %s', async (reference, code, message) => {
    await expect(farm('use', reference)).rejects.toMatchObject({ code, message: expect.stringMatching(message) });
    expect(current()).toBe(c);
  });

  it('refuse to roll back without a previous version', async () => {
    await makeImage(images, { name: 'other', files: {} });
    await expect(farm('rollback', 'other')).rejects.toMatchObject({ code: 'image.previous' });
  });

  it('do not make a damaged version current', async () => {
    rmSync(join(images, 'small', a, 'manifest.json'));
    await expect(farm('use', `small/${a}`)).rejects.toMatchObject({
      code: 'image.damaged',
      message: expect.stringContaining('manifest.json is missing'),
    });
    expect(current()).toBe(c);
  });

  it('are refused while the image is being built', async () => {
    const building = openBuildDirectory(join(images, 'small'));
    await expect(farm('use', `small/${a}`)).rejects.toMatchObject({ code: 'image.busy' });
    expect(await farm('list')).toContain(`small: process ${process.pid} is building or changing it`);
    expect(await farm('gc', '--keep', '0')).toBe(
      `small: nothing removed, because process ${process.pid} is building or changing it\n`,
    );
    removeBuild(building);
    expect(current()).toBe(c);
  });
});

describe('a staged version', () => {
  const stage = (content: string) =>
    makeImage(images, { name: 'small', files: { 'etc/issue': content }, link: 'staged' });

  it('is listed and kept, but no node boots it until it is used', async () => {
    const staged = await stage('four');
    expect(current()).toBe(c);
    expect(JSON.parse(await farm('list', '--json'))).toContainEqual(
      expect.objectContaining({ version: staged, state: 'staged', boots: [] }),
    );
    expect(await farm('gc', '--keep', '0')).toContain(`small/${staged}: kept, staged\n`);
    await farm('use', `small/${staged}`);
    expect(inSmall()).toEqual([b, c, staged, 'current', 'previous'].sort());
  });

  it('is replaced by the next version, staged or not', async () => {
    await stage('four');
    const fifth = await stage('five');
    expect(readlinkSync(join(images, 'small/staged'))).toBe(fifth);
    await small('six', 6);
    expect(inSmall()).not.toContain('staged');
  });

  it('is dropped by a rollback', async () => {
    await stage('four');
    await farm('rollback', 'small');
    expect(inSmall()).not.toContain('staged');
  });

  it('goes with its image', async () => {
    await makeImage(images, { name: 'other', files: {} });
    await makeImage(images, { name: 'other', files: { 'etc/issue': '' }, link: 'staged' });
    await farm('remove', 'other');
    expect(existsSync(join(images, 'other'))).toBe(false);
  });
});

describe('farm image exec', needs('root'), () => {
  it('refuses to run a command whose changes cannot be saved, except with --discard', async () => {
    mkdirSync(join(directory, 'state'));
    generateImageKey(join(directory, 'state/image-key'));
    await expect(farm('exec', 'small', '--', 'true')).rejects.toMatchObject({ code: 'image.unsigned' });
    // These images have no packed root, so no command can run in them.
    await expect(farm('exec', '--discard', 'small', '--', 'true')).rejects.toMatchObject({ code: 'image.no-ram-root' });
    expect(inSmall()).toEqual([a, b, c, 'current', 'previous'].sort());
  });
});

describe('farm image gc', () => {
  it('removes versions that no node needs, and leftovers of interrupted builds', async () => {
    mkdirSync(join(images, 'small/.build-4194305-77/root'), { recursive: true });
    const before = inSmall();
    const would = await farm('gc', '--keep', '0', '--dry-run');
    expect(would.split('\n')).toEqual([
      `small/${c}: kept, current`,
      `small/${b}: kept, previous: farm image rollback goes back to it`,
      `small/${a}: would remove`,
      'small: would remove what an interrupted build left',
      '',
    ]);
    expect(inSmall()).toEqual(before);
    expect(await farm('gc', '--keep', '0')).toBe(would.replaceAll('would remove', 'removed'));
    expect(inSmall()).toEqual([b, c, 'current', 'previous'].sort());
  });

  it('keeps a version that a private tree is based on', async () => {
    booted('n2', `small/${a}`);
    expect(await farm('gc', '--keep', '0')).toContain(`small/${a}: kept, the private files of n2 are based on it\n`);
    expect(JSON.parse(await farm('gc', '--json'))).toMatchObject([
      { image: 'small', left: 0, versions: [{ removed: false }, {}, { version: a, removed: false }] },
    ]);
    expect(inSmall()).toContain(a);
  });

  it('removes nothing if a private tree cannot be read, because the version that it needs is unknown', async () => {
    booted('n2', `small/${a}`);
    writeFileSync(join(directory, 'state/private/n2/journal'), 'nonsense\n');
    await expect(farm('gc', '--keep', '0')).rejects.toMatchObject({ code: 'private.unreadable' });
    expect(inSmall()).toContain(a);
  });
});

describe('farm image verify', () => {
  it('lists the differences, and exits with 1', async () => {
    expect(await farm('verify', 'small')).toBe(
      [c, b, a].map((version) => `small/${version}: every file is as it was built\n`).join(''),
    );
    expect(process.exitCode).toBeUndefined();
    writeFileSync(join(images, 'small', b, 'root/etc/issue'), 'TWO');
    expect(await farm('verify', `small/${b}`)).toBe(
      `small/${b}: one file differs\n  root/etc/issue has the right size of 3 bytes, but other content\n`,
    );
    expect(process.exitCode).toBe(1);
    expect(JSON.parse(await farm('verify', '--json'))[1]).toMatchObject({
      version: b,
      faults: [{ path: 'root/etc/issue' }],
    });
  });

  it('reports a missing manifest', async () => {
    rmSync(join(images, 'small', c, 'manifest.json'));
    expect(await farm('verify', `small/${c}`)).toContain('manifest.json is missing');
    expect(process.exitCode).toBe(1);
  });
});

describe('farm image diff', () => {
  it('shows a new kernel that is of no package', async () => {
    await makeImage(images, { name: 'old', files: {} });
    await makeImage(images, { name: 'new', files: {}, release: '6.12.9' });
    expect(await farm('diff', '--packages', 'old', 'new')).toMatch(/^changed +kernel +6\.12\.1-amd64 -> 6\.12\.9\n$/);
  });

  it('shows packages and files', async () => {
    expect((await farm('diff', `small/${a}`, 'small')).split('\n')).toEqual([
      'changed  package  bash   5.1 -> 5.3',
      'removed  package  one    1',
      'added    package  three  1',
      'changed  /etc/issue  content',
      'added  /etc/three',
      'removed  /etc/one',
      '',
    ]);
    expect(await farm('diff', '--packages', 'small', 'small')).toBe(
      `small/${c} and small/${c} have the same packages\n`,
    );
    expect(JSON.parse(await farm('diff', '--json', `small/${b}`, 'small')).files).toContainEqual({
      path: 'etc/two',
      change: 'removed',
      what: [],
    });
  });
});

describe('farm image copy', () => {
  it('creates an image that shares the files and uses no extra space', async () => {
    expect(await farm('copy', `small/${b}`, 'other')).toBe(`image other: ${b} is current\n`);
    expect(current('other')).toBe(b);
    const inode = (image: string): number => statSync(join(images, image, b, 'root/etc/issue')).ino;
    expect(inode('other')).toBe(inode('small'));
    expect(await farm('verify', 'other')).toBe(`other/${b}: every file is as it was built\n`);
    expect(readdirSync(join(images, 'other')).sort()).toEqual([b, 'current'].sort());
  });

  it('adds a version to an existing image, which can be rolled back', async () => {
    await makeImage(images, { name: 'other', files: {} });
    await farm('copy', 'small', 'other');
    expect(current('other')).toBe(c);
    await farm('rollback', 'other');
    expect(current('other')).not.toBe(c);
  });

  it('creates a copy that survives removal of the original', async () => {
    await farm('copy', `small/${a}`, 'other');
    await farm('remove', `small/${a}`);
    expect(readFileSync(join(images, 'other/current/root/etc/issue'), 'utf8')).toBe('one');
  });

  it.each([
    ['small', 'image.exists'],
    ['../x', 'image.name'],
    ['Other', 'image.name'],
  ])('refuses the name %s', async (name, code) => {
    await expect(farm('copy', 'small', name)).rejects.toMatchObject({ code });
    expect(readdirSync(images)).toEqual(['small']);
  });
});

describe('farm image remove', () => {
  it('removes one version, but not the current one', async () => {
    await expect(farm('remove', `small/${c}`)).rejects.toMatchObject({ code: 'image.used' });
    expect(await farm('remove', `small/${b}`)).toBe(`image small/${b} is removed\n`);
    await expect(farm('rollback', 'small')).rejects.toMatchObject({ code: 'image.previous' });
  });

  it('requires --force if nodes use the image', async () => {
    booted('n1', `small/${a}`);
    await expect(farm('remove', `small/${a}`)).rejects.toMatchObject({
      code: 'image.used',
      message: `image small/${a} is needed: the private files of n1 are based on it`,
    });
    await farm('remove', `small/${a}`, '--force');
    expect(inSmall()).not.toContain(a);
  });

  it('removes a whole image that no profile names', async () => {
    await farm('copy', 'small', 'other');
    await expect(farm('remove', 'small', '--force')).rejects.toMatchObject({
      code: 'image.used',
      message: expect.stringContaining('profile default'),
    });
    expect(await farm('remove', 'other')).toBe('image other is removed\n');
    expect(existsSync(join(images, 'other'))).toBe(false);
  });

  it('leaves unknown files in place and reports them', async () => {
    await farm('copy', 'small', 'other');
    writeFileSync(join(images, 'other/notes'), 'mine');
    await expect(farm('remove', 'other')).rejects.toMatchObject({ code: 'image.rest' });
    expect(readdirSync(join(images, 'other'))).toEqual(['notes']);
  });
});

describe('farm image rename', () => {
  it('keeps the versions and the rollback target', async () => {
    await farm('copy', `small/${a}`, 'other');
    await farm('copy', `small/${b}`, 'other');
    expect(await farm('rename', 'other', 'third')).toBe('image other is now named third\n');
    expect(readdirSync(images).sort()).toEqual(['small', 'third']);
    expect(readdirSync(join(images, 'third')).sort()).toEqual([a, b, 'current', 'previous'].sort());
    await farm('rollback', 'third');
    expect(current('third')).toBe(a);
  });

  it('refuses if a profile or node uses the image, or the new name is taken', async () => {
    await expect(farm('rename', 'small', 'third')).rejects.toMatchObject({ code: 'image.used' });
    await farm('copy', 'small', 'other');
    await expect(farm('rename', 'other', 'small')).rejects.toMatchObject({ code: 'image.exists' });
    booted('n1', `other/${c}`);
    await expect(farm('rename', 'other', 'third')).rejects.toMatchObject({
      code: 'image.used',
      message: expect.stringContaining('the private files of n1'),
    });
    expect(readdirSync(images).sort()).toEqual(['other', 'small']);
    expect(readdirSync(join(images, 'other')).sort()).toEqual([c, 'current'].sort());
  });
});
