// The Perl and CRIU that an import takes from the default image run in a root that has nothing else. No QEMU.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { removeTree } from '../../src/base/files/remove-tree.ts';
import { runtimePrograms } from '../../src/base/installed/runtime.ts';
import { RootView } from '../../src/image/distros/root-view.ts';
import { addRuntime, allPrograms, collectRuntime } from '../../src/image/distros/runtime.ts';
import { RootWriter } from '../../src/image/root/root-writer.ts';
import { Images } from '../../src/image-store/images.ts';
import { sharedImages } from '../support/farm-under-test.ts';

const top = mkdtempSync(join(tmpdir(), 'farm-runtime-'));
const root = join(top, 'name/build/root');
let view: RootView;

beforeAll(async () => {
  const images = new Images(join(sharedImages, '..'), []);
  const debian = images.root(images.current('debian-13')) ?? expect.fail('the image is missing');
  mkdirSync(join(root, '..'), { recursive: true });
  const writer = new RootWriter(root);
  writer.addDirectory('.', { mode: 0o755, uid: 0, gid: 0, mtime: { seconds: 0, nanoseconds: 0 } });
  await addRuntime(writer, collectRuntime([debian], allPrograms).files);
  view = RootView.of(root, writer.finish());
  for (const directory of ['dev', 'etc/userdb', 'usr/lib64', 'usr/share/perl5'])
    mkdirSync(join(root, directory), { recursive: true });
  const files = {
    'dev/null': '',
    'usr/lib64/libc.so.6': 'of another distribution',
    'usr/share/perl5/POSIX.pm': 'die "of another Perl"',
    'etc/nsswitch.conf': 'passwd: files systemd\n',
    'etc/userdb/ann.user': '{ "userName": "ann", "uid": 2001, "gid": 2001 }',
  };
  for (const [path, text] of Object.entries(files)) writeFileSync(join(root, path), text);
});
afterAll(() => removeTree(top));

function inRoot(program: string, ...args: readonly string[]): string {
  const command = ['--root', root, `${runtimePrograms}/${program}`, ...args];
  return execFileSync('/usr/bin/unshare', command, { encoding: 'utf8', env: { LD_LIBRARY_PATH: '/usr/lib64' } });
}

it("Perl finds its own modules first, and farm's users", () => {
  const modules = ['POSIX', 'Socket', 'Errno', 'Config', 'Cwd', 'File::Path', 'IO::Socket::UNIX'].map(
    (name) => `-M${name}`,
  );
  expect(inRoot('perl', ...modules, '-e', 'print scalar getpwnam "ann"')).toBe('2001');
});

it('CRIU runs', () => {
  expect(inRoot('criu', '--version')).toMatch(/^Version: \d/);
});

it('a further image gets only the files of the programs that it lacks', () => {
  const { programs, files } = collectRuntime([view], ['criu']);
  expect(programs).toEqual(['criu']);
  expect([...files.keys()]).toEqual(expect.arrayContaining(['ld.so', 'bin/criu', 'lib/libc.so.6', 'licenses/criu']));
  expect([...files.keys()].filter((path) => /^(node|perl)\//.test(path))).toEqual([]);
});
