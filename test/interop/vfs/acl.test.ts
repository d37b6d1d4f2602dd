// Compares POSIX ACL enforcement and inheritance over NFS with the kernel's. Needs root.
import { execFileSync } from 'node:child_process';
import {
  chmodSync,
  chownSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { systemClock } from '../../../src/base/clock.ts';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import * as native from '../../../src/base/installed/koffi.ts';
import { accessBits, agentGroup, permits } from '../../../src/protocols/nfs/access.ts';
import { aclProgram } from '../../../src/protocols/nfs/routing.ts';
import { statusNumbers } from '../../../src/protocols/nfs/status.ts';
import { writeOpaque } from '../../../src/protocols/rpc/xdr.ts';
import { type AclSource, DiskAcls } from '../../../src/vfs/disk/acl/disk-acls.ts';
import { openDiskTree } from '../../../src/vfs/disk/open-disk-tree.ts';
import { MemoryTree } from '../../support/memory-tree.ts';
import { nfsFixture } from '../../support/nfs-fixture.ts';
import type { Nfs3Client } from '../../support/nfs3-client.ts';

const ann = { uid: 1001, gid: 2001, gids: [] };
const users = [
  ann,
  { uid: 1002, gid: 2002, gids: [2001, 2003] },
  { uid: 1003, gid: 2003, gids: [2002] },
  { uid: 1004, gid: 2004, gids: [] },
];

function serve(acls: AclSource = 'local') {
  const top = mkdtempSync(join(tmpdir(), 'farm-acl-'));
  const directory = join(top, 'tree');
  mkdirSync(directory);
  chmodSync(directory, 0o755);
  const events: string[] = [];
  const tree = openDiskTree({
    directory,
    state: join(top, 'state'),
    clock: systemClock,
    acls,
    log: (_level, event) => void events.push(event),
  });
  const { client, root, faults } = nfsFixture(tree);
  onTestFinished(async () => {
    vi.unstubAllEnvs();
    vi.restoreAllMocks();
    await tree.close();
    rmSync(top, { recursive: true });
    expect(faults).toEqual([]);
  });
  const run = (program: string, ...args: string[]): string =>
    execFileSync(program, args, { cwd: directory, encoding: 'utf8' });
  const handle = async (name: string): Promise<Buffer> => (await client.lookup(root, name)).handle!;
  return { directory, tree, client, root, events, run, handle };
}

/** Serves a file owned by root and Ann's group. Returns a function that reports the status of a READ by Ann. */
async function serveFile(acls?: AclSource) {
  const served = serve(acls);
  writeFileSync(join(served.directory, 'file'), 'text', { mode: 0o640 });
  chownSync(join(served.directory, 'file'), 0, ann.gid);
  const file = await served.handle('file');
  return { ...served, file, read: async () => (await served.client.as(ann).read(file, 0, 4)).status };
}

/** Prints for each file whether access(2) grants r, w, x and wx. */
const askKernel = /* perl */ `use POSIX; for my $name (@ARGV) { print map({ POSIX::access($name, $_) ? 1 : 0 } 4, 2, 1, 3), "\\n" }`;

describe.skipIf(process.geteuid?.() !== 0)('POSIX ACLs', () => {
  it.each(['local', 'remote'] as const)('allow what the kernel allows, for 200 seeded ACLs (%s)', async (source) => {
    const { directory, client, run, handle } = serve(source);
    let seed = 35;
    const below = (limit: number): number => {
      seed = (seed * 48_271) % 0x7fff_ffff;
      return seed % limit;
    };
    const names = Array.from({ length: 200 }, (_, index) => `${index % 2 === 0 ? 'file' : 'directory'}${index}`);
    const table = names.map((name) => {
      if (name.startsWith('file')) writeFileSync(join(directory, name), 'text');
      else mkdirSync(join(directory, name));
      const named = ['u:1001', 'u:1002', 'g:2001', 'g:2002', 'g:2003'].filter(() => below(5) < 2);
      const entries = ['g:', 'o:', ...named, ...(named.length > 0 ? ['m:'] : [])].map(
        (entry) => `${entry}:${below(8)}\n`,
      );
      return `# file: ${name}\n# owner: ${1000 + below(2)}\n# group: ${2001 + below(3)}\nu::7\n${entries.join('')}\n`;
    });
    execFileSync('setfacl', ['--restore=-'], { cwd: directory, input: table.join('') });
    for (const user of users) {
      const ids = [`--reuid=${user.uid}`, `--regid=${user.gid}`, `--groups=${[user.gid, ...user.gids]}`];
      const kernel = run('setpriv', ...ids, 'perl', '-e', askKernel, ...names).split('\n');
      const nfs = client.as(user);
      for (const [index, name] of names.entries()) {
        const [read, write, execute, changeNames] = [...kernel[index]!].map((digit) => digit === '1');
        const object = await handle(name);
        const { granted: access = 0 } = await nfs.access(object, 63);
        const granted = [accessBits.read, accessBits.modify, accessBits.execute | accessBits.lookup].map(
          (bits) => (access & bits) !== 0,
        );
        const isFile = name.startsWith('file');
        const calls = isFile
          ? [nfs.read(object, 0, 1), nfs.write(object, 0, Buffer.from('x'))]
          : [nfs.readdir(object), nfs.create(object, `of${user.uid}`), nfs.lookup(object, '.')];
        const done = (await Promise.all(calls)).map(({ status }) => status === 0);
        const expected = [read, isFile ? write : changeNames, execute];
        expect({ granted, done }, `user ${user.uid}\n${table[index]}`).toEqual({
          granted: expected,
          done: isFile ? [read || execute, write] : expected,
        });
      }
    }
  });

  it('follow setfacl and chmod while the file is served', async () => {
    const { client, file, run, read } = await serveFile();
    await setTimeout(50); // An ACL is cached only once the file's ctime is old enough.
    expect(await read()).toBe(0);
    run('setfacl', '-m', 'u:1001:-', 'file');
    expect(await read()).toBe(statusNumbers.ACCES);
    run('setfacl', '-m', 'u:1001:r,g::-', 'file');
    expect(await read()).toBe(0);
    await client.setattr(file, { mode: 0o620 });
    expect(await read()).toBe(statusNumbers.ACCES);
    expect(run('getfacl', '-cnE', 'file')).toBe('user::rw-\nuser:1001:r--\ngroup::---\nmask::-w-\nother::---\n\n');
  });

  it("give an agent only an ordinary user's access to root's files", async () => {
    const { tree, run } = await serveFile();
    run('setfacl', '--set', 'u::6,u:1002:4,g::0,g:0:6,o::0', 'file');
    const attributes = tree.attributes(tree.lookup(tree.root, 'file'));
    const agent = { uid: 65_534, gid: 65_534, gids: [agentGroup], isAnyone: true } as const;
    expect(await whenReady(() => [permits(attributes, agent, 'read'), permits(attributes, agent, 'write')])).toEqual([
      true,
      false,
    ]);
  });

  it.each(['u::7,u:1002:7,g::5,m::7,o::0', 'u::7,g:2002:7,g::0,m::4,o::1', 'u::5,g::1,o::0'])(
    'are inherited from the default ACL %s',
    async (acl) => {
      const { directory, client, root, run } = serve();
      run('setfacl', '-d', '--set', acl, '.');
      const aclOf = (name: string): string => run('getfacl', '-cn', name);
      for (const mode of [0o666, 0o644, 0o600, 0o777]) {
        writeFileSync(join(directory, `file${mode}`), '', { mode });
        mkdirSync(join(directory, `directory${mode}`), mode);
        await client.create(root, `created${mode}`, { mode });
        await client.mknod(root, `fifo${mode}`, 7, undefined, { mode });
        await client.mkdir(root, `made${mode}`, { mode });
        const exclusive = await client.createExclusive(root, `exclusive${mode}`, Buffer.from('verifier'));
        await client.setattr(exclusive.handle!, { mode, atime: 'now', mtime: 'now' });
        const relayed = await client.createExclusive(root, `relayed${mode}`, Buffer.from('verifier'));
        await client.as({ uid: 0, gid: 0, gids: [agentGroup] }).setattr(relayed.handle!, { mode });
        for (const name of ['created', 'fifo', 'exclusive', 'relayed'])
          expect(aclOf(name + mode), name).toBe(aclOf(`file${mode}`));
        expect(aclOf(`made${mode}`)).toBe(aclOf(`directory${mode}`));
        await client.setattr(exclusive.handle!, { mode: 0o777 });
        expect(statSync(join(directory, `exclusive${mode}`)).mode & 0o777).toBe(0o777);
      }
    },
  );

  it('apply to the next file when a busy directory gets or loses a default ACL', async () => {
    const { directory, client, root, run } = serve();
    const modeOfNew = async (name: string): Promise<number> => {
      const { handle } = await client.createExclusive(root, name, Buffer.from('verifier'));
      await client.setattr(handle!, { mode: 0o666, atime: 'now', mtime: 'now' });
      return statSync(join(directory, name)).mode & 0o777;
    };
    expect([await modeOfNew('a'), await modeOfNew('b')]).toEqual([0o666, 0o666]);
    run('setfacl', '-d', '--set', 'u::7,g::5,o::0', '.');
    expect([await modeOfNew('c'), await modeOfNew('d')]).toEqual([0o640, 0o640]);
    run('setfacl', '-k', '.');
    expect(await modeOfNew('e')).toBe(0o666);
  });

  const none = '';
  const named = 'u::7,g::0,u:1002:6,o::0';
  const masked = 'u::7,g::6,g:2002:7,m::4,o::4';
  it.each([
    [none, named],
    [named, none],
    [named, masked],
    [masked, named],
    [masked, 'u::5,g::7,o::0'],
  ])('come whole from the default ACL "%s" or "%s", if it changes during a creation', async (first, second) => {
    const umask = process.umask(0);
    onTestFinished(() => void process.umask(umask));
    const { directory, client, root, run } = serve();
    const setDefault = (acl: string) => run('setfacl', ...(acl === none ? ['-k'] : ['-d', '--set', acl]), '.');
    const aclOf = (name: string): string => run('getfacl', '-cnE', name);
    const mode = 0o776;
    const local = [first, second].map((acl, index) => {
      setDefault(acl);
      writeFileSync(join(directory, `file${index}`), '', { mode });
      mkdirSync(join(directory, `directory${index}`), mode);
      return { file: aclOf(`file${index}`), directory: aclOf(`directory${index}`) };
    });
    process.umask(0o022);
    const exclusively = async (name: string, meanwhile = () => {}) => {
      const { handle } = await client.createExclusive(root, name, Buffer.from('verifier'));
      expect(statSync(join(directory, name)).mode & 0o077).toBe(0);
      meanwhile();
      return client.setattr(handle!, { mode, atime: 'now', mtime: 'now' });
    };
    const ways: Record<string, (name: string) => Promise<{ status: number }>> = {
      file: (name) => client.create(root, name, { mode }),
      fifo: (name) => client.mknod(root, name, 7, undefined, { mode }),
      directory: (name) => client.mkdir(root, name, { mode }),
      exclusive: exclusively,
      late: (name) => exclusively(name, () => setDefault(second)),
    };
    const { inherit } = DiskAcls.prototype;
    const spy = vi.spyOn(DiskAcls.prototype, 'inherit');
    for (const [name, create] of Object.entries(ways)) {
      setDefault(first);
      // farm asks for an ACL only after the kernel has made the object.
      if (name !== 'late')
        spy.mockImplementationOnce(function (this: DiskAcls, ...args) {
          setDefault(second);
          return inherit.apply(this, args);
        });
      expect((await create(name)).status).toBe(0);
      const allowed = local.map((each) => (name === 'directory' ? each.directory : each.file));
      expect.soft(allowed, name).toContain(aclOf(name));
    }
  });

  it("stay masked on a file that awaits its mode from before a restart, if they are not its directory's", async () => {
    const { directory, client, run, handle } = serve();
    run('setfacl', '-d', '--set', 'u::7,g::6,u:1002:6,m::4,o::0', '.');
    const finish = async (name: string): Promise<number> => {
      utimesSync(join(directory, name), 1, 2);
      await client.setattr(await handle(name), { mode: 0o666, atime: 'now', mtime: 'now' });
      return statSync(join(directory, name)).mode & 0o777;
    };
    for (const name of ['a', 'b']) writeFileSync(join(directory, name), '', { mode: 0o600 });
    expect(await finish('a')).toBe(0o640);
    run('setfacl', '-d', '--set', named, '.');
    expect(await finish('b')).toBe(0o600);
  });

  it('deny access while they cannot be read', async () => {
    const { client, root, events, read } = await serveFile();
    vi.spyOn(native, 'koffi').mockImplementation(() => {
      throw new Error('the module is missing');
    });
    expect(await read()).toBe(statusNumbers.IO);
    expect((await client.create(root, 'new', { mode: 0o666 })).status).toBe(statusNumbers.IO);
    expect(events).toEqual(['tree.acl']);
    vi.restoreAllMocks();
    expect(await read()).toBe(0);
  });

  it('of another server survive a killed Perl helper, and deny access if it cannot be restarted', async () => {
    const { client, file, events, read } = await serveFile('remote');
    const killPerl = async (): Promise<void> => {
      const children = readFileSync('/proc/thread-self/children', 'utf8').trim().split(' ');
      const perls = children.filter((pid) => readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes('faccessat2'));
      expect(perls).toHaveLength(1);
      process.kill(Number(perls[0]), 'SIGKILL');
      await client.setattr(file, { mtime: 'now' });
    };
    expect(await read()).toBe(0);
    await killPerl();
    expect(await read()).toBe(0);
    await killPerl();
    vi.stubEnv('PATH', '/nonexistent');
    expect([await read(), await read(), (await client.read(file, 0, 4)).status]).toEqual([
      statusNumbers.IO,
      statusNumbers.IO,
      0,
    ]);
    expect(events).toEqual(['tree.acl']);
    vi.unstubAllEnvs();
    await expect.poll(read, { timeout: 30_000 }).toBe(0);
  });
});

describe('NFS_ACL', () => {
  /** Entries of tag, id and rights, as Linux sends them. */
  type WireAcl = readonly (readonly number[])[];
  const attributeWords = 21;

  async function getacl(client: Nfs3Client, handle: Buffer): Promise<readonly WireAcl[]> {
    const reply = await client.call(aclProgram, 1, (to) => {
      writeOpaque(to, handle);
      to.u32(15);
    });
    const words = (length: number): number[] => Array.from({ length }, () => reply.u32());
    expect(words(2)).toEqual([statusNumbers.OK, 1]);
    expect(words(attributeWords + 1).at(-1)).toBe(15);
    const acls = [0, 1].map(() => {
      const [count, length = 0] = words(2);
      expect(count).toBe(length);
      return Array.from({ length }, () => words(3));
    });
    expect(reply.left).toBe(0);
    return acls;
  }

  async function setacl(client: Nfs3Client, handle: Buffer, [access = [], inherited = []]: readonly WireAcl[]) {
    const reply = await client.call(aclProgram, 2, (to) => {
      writeOpaque(to, handle);
      to.u32(5);
      for (const acl of [access, inherited]) for (const word of [acl.length, acl.length, ...acl.flat()]) to.u32(word);
    });
    return reply.u32();
  }

  /** Serves Ann's files `from` and `to`. */
  async function serveTwo(make: readonly string[]) {
    const served = serve();
    served.run('install', '-o', '1001', '-g', '2001', '-m', '600', ...make, 'from');
    served.run('install', '-o', '1001', '-g', '2001', '-m', '600', ...make, 'to');
    const aclOf = (name: string): string => served.run('getfacl', '-nc', name);
    return { ...served, aclOf, from: await served.handle('from'), to: await served.handle('to') };
  }

  it.each([
    ['a file that is open to one colleague', ['/dev/null'], 'u:1004:rw'],
    ['a file that is closed to one user', ['/dev/null'], 'o::r,u:1004:-,u:1003:r,g:2003:w'],
    ['a file without an ACL', ['/dev/null'], 'g::r'],
    ['a directory with a default ACL', ['-d'], 'g:2003:rx,d:u:1004:rwx'],
    ['a directory whose default ACL is a mode', ['-d'], 'd:g::rwx'],
  ])('copies the permissions of %s, as cp -p does', async (_, make, entries) => {
    const { client, run, aclOf, from, to } = await serveTwo(make);
    run('setfacl', '-m', entries, 'from');
    run('setfacl', '-m', make.includes('-d') ? 'u:1002:r,d:u:1002:r' : 'u:1002:r', 'to');
    expect(await setacl(client.as(ann), to, await getacl(client.as(ann), from))).toBe(statusNumbers.OK);
    expect(aclOf('to')).toBe(aclOf('from'));
  });

  it('shows entries as nfsd does, and removes an ACL that has none', async () => {
    const { client, run, aclOf, from } = await serveTwo(['-d']);
    run('setfacl', '-m', 'u:1004:rw,d:g::r', 'from');
    const [access = [], inherited = []] = await getacl(client, from);
    expect(access.join(' ')).toBe('1,1001,6 2,1004,6 4,2001,0 16,0,6 32,0,0');
    expect(inherited.join(' ')).toBe('4097,1001,6 4100,2001,4 4112,0,4 4128,0,0');
    expect(await setacl(client.as(ann), from, [access, []])).toBe(statusNumbers.OK);
    expect(aclOf('from')).not.toContain('default');
  });

  it('follows the rules of chmod, and refuses an invalid ACL', async () => {
    const { client, directory, run, from, to } = await serveTwo(['/dev/null']);
    run('setfacl', '-m', 'u:1004:rwx,g::x', 'from');
    const [access = []] = await getacl(client, from);
    expect(await setacl(client.as({ uid: 1004, gid: 2004 }), from, [access])).toBe(statusNumbers.PERM);
    expect(await setacl(client.as(ann), to, [access.slice(1)])).toBe(statusNumbers.INVAL);
    chownSync(join(directory, 'to'), ann.uid, 2002);
    chmodSync(join(directory, 'to'), 0o2600);
    expect(await setacl(client.as(ann), to, [access])).toBe(statusNumbers.OK);
    expect(statSync(join(directory, 'to')).mode & 0o7777).toBe(0o670);
  });

  it('is unavailable in a tree without ACLs, so that Linux stops asking', async () => {
    const { client, root, faults } = nfsFixture(new MemoryTree());
    await expect(getacl(client, root)).rejects.toThrow('RPC refused: 1');
    await expect(setacl(client, root, [])).rejects.toThrow('RPC refused: 1');
    expect(faults).toEqual([]);
  });
});
