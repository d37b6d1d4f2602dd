// Tests /mfs with two nodes in one process over real sockets, including refusals, outages and restarts.
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, test } from 'vitest';
import { openLocalFiles } from '../../../src/agent/mfs/local-files.ts';
import { ownerNumber, ownerOf } from '../../../src/agent/mfs/owners.ts';
import { type MfsService, startMfs } from '../../../src/agent/mfs/server.ts';
import { ipv4 } from '../../../src/base/addresses.ts';
import { silentLog } from '../../../src/base/log.ts';
import { statusNumbers } from '../../../src/protocols/nfs/status.ts';
import { type FakeNetwork, fakeNetwork } from '../../support/fake-link.ts';
import { Nfs3Client } from '../../support/nfs3-client.ts';
import { type TcpExchange, tcpExchange } from '../../support/rpc-client.ts';

const { OK, ACCES, IO, JUKEBOX, NOENT, PERM, STALE, XDEV } = statusNumbers;
const me = { uid: process.geteuid?.() ?? 0, gid: process.getegid?.() ?? 0 };
/** The mode of a made-up directory refuses an ordinary user before its nature does. */
const notCreated = me.uid === 0 ? PERM : ACCES;

interface Environment {
  readonly scratch: string;
  readonly network: FakeNetwork;
  readonly services: MfsService[];
  readonly wires: TcpExchange[];
  /** An NFS client that stands in for node 1's kernel. */
  readonly client: Nfs3Client;
  /** File handle of node 1's /mfs. */
  readonly top: Buffer;
  readonly nomfs: Set<number>;
  readonly down: Set<number>;
  readonly start: (node: number) => Promise<MfsService>;
}

async function openEnvironment(): Promise<Environment> {
  const scratch = mkdtempSync(join(tmpdir(), 'farm-mfs-'));
  const network = fakeNetwork();
  const nomfs = new Set<number>();
  const down = new Set<number>([3]);
  const start = (node: number) =>
    startMfs({
      self: node,
      link: network.link(node),
      log: silentLog,
      port: 0,
      privileged: false,
      timeoutMs: { mfs: 300, away: 10_000, silence: 50 },
      // Other nodes learn of `nomfs` later, so only the node itself knows it here.
      members: () => [1, 2, 3].map((id) => ({ id, isUp: !down.has(id), isLost: false, nomfs: false })),
      nomfs: () => nomfs.has(node),
      top: join(scratch, `node${node}`),
      state: join(scratch, `numbers${node}`),
    });
  for (const node of [1, 2]) mkdirSync(join(scratch, `node${node}`));
  const services = [await start(1), await start(2)];
  const wire = await tcpExchange(services[0]?.port ?? 0);
  const client = new Nfs3Client(wire.exchange, me);
  const mounted = await client.mount('/mfs');
  return {
    scratch,
    network,
    services,
    wires: [wire],
    client,
    top: mounted.handle ?? Buffer.alloc(0),
    nomfs,
    down,
    start,
  };
}

let environment: Environment;
beforeEach(async () => {
  environment = await openEnvironment();
});
afterEach(async () => {
  for (const wire of environment.wires) wire.close();
  for (const service of environment.services) await service.close();
  rmSync(environment.scratch, { recursive: true });
});

const there = (...path: string[]) => join(environment.scratch, 'node2', ...path);
async function node(number: number): Promise<Buffer> {
  const { status, handle } = await environment.client.lookup(environment.top, String(number));
  expect(status).toBe(OK);
  return handle ?? Buffer.alloc(0);
}

describe('/mfs', () => {
  const target = async (name: string) =>
    (
      await environment.client.readlink(
        (await environment.client.lookup(environment.top, name)).handle ?? environment.top,
      )
    ).target;

  test("/mfs has a directory for each live node, plus openMosix's special names", async () => {
    const { entries } = await environment.client.readdir(environment.top);
    expect(entries.map(({ name }) => name).sort()).toEqual([
      '.',
      '..',
      '1',
      '2',
      'here',
      'home',
      'lastexec',
      'magic',
      'selected',
    ]);
    expect(await Promise.all(['here', 'home', 'magic', 'selected'].map(target))).toEqual([
      '1',
      '/',
      '1',
      '/proc/self/fd/511',
    ]);
  });

  test('lastexec is a dangling symlink whose target explains why it is unsupported', async () => {
    const reason = (await target('lastexec')) ?? '';
    expect(reason).toMatch(/^unknown: [^/]+$/);
    expect((await environment.client.lookup(environment.top, reason)).status).toBe(NOENT);
    expect((await environment.client.create(environment.top, reason)).status).toBe(notCreated);
  });

  test('a listing of /mfs has no handles for nodes, so that the kernel looks each node up', async () => {
    const { entries } = await environment.client.readdirplus(environment.top);
    const withHandles = entries.filter(({ handle }) => handle !== undefined).map(({ name }) => name);
    expect(withHandles.sort()).toEqual(['.', '..', 'here', 'home', 'lastexec', 'magic', 'selected']);
    expect(entries.map(({ name }) => name)).toContain('2');
    expect((await environment.client.readdirplus(await node(2))).status).toBe(OK);
  });

  test('/mfs has no other names, and nobody can create any', async () => {
    for (const name of ['4', '02', 'other', '99999'])
      expect((await environment.client.lookup(environment.top, name)).status).toBe(NOENT);
    expect((await environment.client.mkdir(environment.top, 'x', {})).status).toBe(notCreated);
    expect((await environment.client.rmdir(environment.top, '2')).status).not.toBe(OK);
  });

  test('/mfs uses no disk space', async () => {
    expect((await environment.client.fsstat(environment.top)).numbers.slice(0, 3)).toEqual([0, 0, 0]);
    expect((await environment.client.fsstat(await node(2))).numbers[0]).toBeGreaterThan(0);
  });

  test('/mfs is a single file system with unique inode numbers', async () => {
    writeFileSync(there('f'), '');
    writeFileSync(join(environment.scratch, 'node1', 'f'), '');
    const found = [environment.top, await node(1), await node(2)];
    for (const directory of found.slice(1))
      found.push((await environment.client.lookup(directory, 'f')).handle ?? environment.top);
    const attributes = await Promise.all(
      found.map(async (handle) => (await environment.client.getattr(handle)).attributes),
    );
    expect(new Set(attributes.map((each) => each?.fsid.join())).size).toBe(1);
    expect(new Set(attributes.map((each) => each?.id)).size).toBe(5);
    const listed = (await environment.client.readdir(found[2] ?? environment.top)).entries.find(
      ({ name }) => name === 'f',
    );
    expect(listed?.id).toBe(attributes[4]?.id);
  });
});

describe('the files of this node', () => {
  test('its lookup opens no tree, yet gives the handle and the current attributes of the root', async () => {
    const { client, scratch, top } = environment;
    const root = await node(1);
    expect(existsSync(join(scratch, 'numbers1'))).toBe(false);
    writeFileSync(join(scratch, 'node1', 'f'), '');
    const file = (await client.lookup(root, 'f')).handle ?? root;
    expect((await client.lookup(top, '1')).object).toEqual((await client.getattr(root)).attributes);
    expect((await client.getattr(file)).attributes?.size).toBe(0);
  });

  test('the next agent gives the same handle, or the kernel would drop the paths of open files', async () => {
    const root = await node(1);
    await environment.client.getattr(root);
    await environment.services.shift()?.close();
    const next = await environment.start(1);
    environment.services.push(next);
    const wire = await tcpExchange(next.port);
    environment.wires.push(wire);
    expect((await new Nfs3Client(wire.exchange, me).lookup(environment.top, '1')).handle).toEqual(root);
  });
});

describe('the files of another node', () => {
  test('files of another node can be read and written, and both nodes see changes at once', async () => {
    const root = await node(2);
    const made = await environment.client.create(root, 'f', { mode: 0o640 });
    expect(made.status).toBe(OK);
    const file = made.handle ?? root;
    expect((await environment.client.write(file, 0, Buffer.from('from node 1'), 2)).status).toBe(OK);
    expect(readFileSync(there('f'), 'utf8')).toBe('from node 1');
    writeFileSync(there('f'), 'from node 2, longer');
    const { data, count } = await environment.client.read(file, 0, 100);
    expect(data?.subarray(0, count).toString()).toBe('from node 2, longer');
    expect((await environment.client.getattr(file)).attributes?.size).toBe(19);
    expect((await environment.client.remove(root, 'f')).status).toBe(OK);
    expect(readdirSync(there())).toEqual([]);
  });

  test('files of another node are read in large chunks', async () => {
    const bytes = Buffer.alloc(300_000, 'farm');
    writeFileSync(there('large'), bytes);
    const { handle } = await environment.client.lookup(await node(2), 'large');
    const { data, count } = await environment.client.read(handle ?? environment.top, 0, 1024 * 1024);
    expect(data?.subarray(0, count).equals(bytes)).toBe(true);
  });

  test('a file cannot be renamed or linked to another node', async () => {
    writeFileSync(there('f'), '');
    const one = await node(1);
    const two = await node(2);
    const { handle } = await environment.client.lookup(two, 'f');
    expect((await environment.client.rename(two, 'f', one, 'f')).status).toBe(XDEV);
    expect((await environment.client.rename(two, 'f', environment.top, 'f')).status).toBe(XDEV);
    expect((await environment.client.link(handle ?? two, one, 'f')).status).toBe(XDEV);
    expect(readdirSync(there())).toEqual(['f']);
  });

  test('file handles stay valid when the agent of their node is restarted', async () => {
    mkdirSync(there('d'));
    writeFileSync(there('d', 'f'), 'the same');
    const directory = (await environment.client.lookup(await node(2), 'd')).handle ?? environment.top;
    const file = (await environment.client.lookup(directory, 'f')).handle ?? environment.top;
    await environment.services.pop()?.close();
    environment.network.cut();
    rmSync(there('d', 'f'));
    writeFileSync(there('d', 'f'), 'another');
    environment.services.push(await environment.start(2));
    expect((await environment.client.getattr(directory)).status).toBe(OK);
    expect((await environment.client.read(file, 0, 10)).status).toBe(STALE);
  });

  test('file handles are stale after their node reboots, because numbering restarts', async () => {
    writeFileSync(there('f'), '');
    const file = (await environment.client.lookup(await node(2), 'f')).handle ?? environment.top;
    await environment.services.pop()?.close();
    environment.network.cut();
    rmSync(join(environment.scratch, 'numbers2'), { recursive: true });
    environment.services.push(await environment.start(2));
    expect((await environment.client.getattr(file)).status).toBe(STALE);
    expect((await environment.client.lookup(await node(2), 'f')).status).toBe(OK);
  });
});

describe('an unresponsive node', () => {
  test('a node with nomfs refuses all calls immediately until the flag is cleared', async () => {
    const root = await node(2);
    environment.nomfs.add(2);
    expect((await environment.client.lookup(environment.top, '2')).status).toBe(ACCES);
    expect((await environment.client.getattr(root)).status).toBe(ACCES);
    expect((await environment.client.mkdir(root, 'd', {})).status).toBe(ACCES);
    environment.nomfs.delete(2);
    expect((await environment.client.getattr(root)).status).toBe(OK);
  });

  test('a node with nomfs still serves the roots of its jobs, by handles that are valid only there', async () => {
    writeFileSync(there('f'), 'mine');
    environment.nomfs.add(2);
    const mounted = await environment.client.mount('/root/2');
    const { handle } = await environment.client.lookup(mounted.handle ?? environment.top, 'f');
    expect((await environment.client.read(handle ?? environment.top, 0, 10)).status).toBe(OK);
    expect((await environment.client.mount('/root/9')).status).toBe(NOENT);
    expect((await environment.client.mount('/etc')).status).toBe(ACCES);
  });

  test('files of a node that is down fail with EIO at once', async () => {
    expect((await environment.client.lookup(environment.top, '3')).status).toBe(IO);
    const root = await node(2);
    environment.down.add(2);
    expect((await environment.client.getattr(root)).status).toBe(IO);
    environment.down.delete(2);
    expect((await environment.client.getattr(root)).status).toBe(OK);
  });

  test('files of a node whose agent has exited time out with EIO, while other nodes still respond', async () => {
    const root = await node(2);
    await environment.services.pop()?.close();
    environment.network.fail(2);
    expect((await environment.client.getattr(root)).status).toBe(IO);
    expect((await environment.client.getattr(await node(1))).status).toBe(OK);
  });

  test('jobs wait for their home although it seems to be down, because its agent may be restarting', async () => {
    const root = (await environment.client.mount('/root/2')).handle ?? environment.top;
    await environment.services.pop()?.close();
    environment.network.fail(2);
    environment.down.add(2);
    const asked = environment.client.getattr(root);
    expect((await environment.client.lookup(environment.top, '2')).status).toBe(IO);
    environment.services.push(await environment.start(2));
    environment.network.heal(2);
    expect((await asked).status).toBe(OK);
  });

  test('only a few calls wait for an unresponsive node; the kernel retries the rest, and other nodes are served', async () => {
    const one = await node(1);
    const root = (await environment.client.mount('/root/2')).handle ?? environment.top;
    environment.network.fail(2);
    const asked = Array.from({ length: 100 }, async () => (await environment.client.getattr(root)).status);
    expect((await environment.client.getattr(one)).status).toBe(OK);
    environment.network.heal(2);
    const statuses = await Promise.all(asked);
    expect([OK, JUKEBOX].map((status) => statuses.filter((each) => each === status).length)).toEqual([8, 92]);
  });

  test('calls pending at shutdown get no error, so that the kernel retries them with the next agent', async () => {
    const one = await node(1);
    const root = (await environment.client.mount('/root/2')).handle ?? environment.top;
    environment.network.fail(2);
    const asked = expect(environment.client.getattr(root)).rejects.toThrow('connection closed');
    await environment.client.getattr(one); // ensures that the other call has arrived too
    await environment.services[0]?.close();
    await asked;
  });

  test('a call whose connection broke is sent again', async () => {
    const root = await node(2);
    environment.network.cut();
    const made = environment.client.mkdir(root, 'd', {});
    expect((await made).status).toBe(OK);
  });
});

describe('mounts of a node', () => {
  const open = async (mountinfo: string) => {
    const files = openLocalFiles(
      {
        node: 5,
        top: join(environment.scratch, 'node2'),
        state: join(environment.scratch, 'numbers5'),
        mountinfo: () => mountinfo,
      },
      silentLog,
    );
    const client = new Nfs3Client((message) => files.answer(ipv4('127.0.0.1'), message), me);
    return { files, client, root: (await files.root(false)).subarray(0, 24) };
  };
  const mountinfo = () =>
    [
      '1 0 8:1 / / rw - ext4 a rw',
      `2 1 0:9 / ${there('proc')} rw - proc proc rw`,
      `3 1 0:8 / ${there('tmp')} rw - tmpfs t rw`,
      `4 3 0:7 / ${there('tmp', 'sys')} rw - sysfs s rw`,
    ].join('\n');

  test('LOOKUP crosses mounts, and a mount without files is an empty directory', async () => {
    for (const name of ['proc', 'tmp']) mkdirSync(there(name));
    mkdirSync(there('tmp', 'sys'));
    for (const path of [['proc', 'secret'], ['tmp', 'f'], ['tmp', 'sys', 'knob'], ['g']])
      writeFileSync(there(...path), 'x');
    const { files, client, root } = await open(mountinfo());
    const names = async (of: Buffer) => (await client.readdirplus(of)).entries.map(({ name }) => name).sort();
    expect(await names(root)).toEqual(['.', '..', 'g', 'proc', 'tmp']);
    const plus = (await client.readdirplus(root)).entries.find(({ name }) => name === 'tmp');
    expect(plus).toMatchObject({ handle: undefined });
    const proc = (await client.lookup(root, 'proc')).handle ?? root;
    const tmp = (await client.lookup(root, 'tmp')).handle ?? root;
    const sys = (await client.lookup(tmp, 'sys')).handle ?? root;
    expect(await names(proc)).toEqual(['.', '..']);
    expect(await names(tmp)).toEqual(['.', '..', 'f', 'sys']);
    expect(await names(sys)).toEqual(['.', '..']);
    expect((await client.mkdir(proc, 'x', {})).status).toBe(notCreated);
    expect((await client.remove(tmp, 'sys')).status).toBe(ACCES);
    expect((await client.rename(tmp, 'f', root, 'f')).status).toBe(XDEV);
    expect(new Set([root, proc, tmp, sys].map((handle) => ownerOf(handle.readUInt32BE(4)).mount)).size).toBe(4);
    await files.close();
  });

  test('file handles in all mounts stay valid after a restart', async () => {
    mkdirSync(there('tmp', 'sys'), { recursive: true });
    mkdirSync(there('proc'));
    writeFileSync(there('tmp', 'f'), '');
    const before = await open(mountinfo());
    const tmp = (await before.client.lookup(before.root, 'tmp')).handle ?? before.root;
    const file = (await before.client.lookup(tmp, 'f')).handle ?? before.root;
    const proc = (await before.client.lookup(before.root, 'proc')).handle ?? before.root;
    await before.files.close();
    const { files, client } = await open(mountinfo());
    for (const handle of [file, proc]) expect((await client.getattr(handle)).status).toBe(OK);
    await files.close();
  });
});

test('the owner field can encode every node and mount', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 0, max: 65_535 }),
      fc.integer({ min: 0, max: 32_767 }),
      fc.boolean(),
      (of, mount, away) => {
        expect(ownerOf(ownerNumber({ node: of, mount, away }))).toEqual({ node: of, mount, away });
      },
    ),
  );
});

describe('random trees', () => {
  type Change =
    | readonly ['mkdir' | 'write' | 'remove' | 'rmdir' | 'symlink', string, string]
    | readonly ['rename' | 'link', string, string];
  const names = fc.constantFrom('a', 'b', 'c');
  const change: fc.Arbitrary<Change> = fc.tuple(
    fc.constantFrom(
      'mkdir' as const,
      'mkdir' as const,
      'write' as const,
      'write' as const,
      'remove' as const,
      'rmdir' as const,
      'symlink' as const,
      'rename' as const,
      'link' as const,
    ),
    fc.array(names, { minLength: 1, maxLength: 3 }).map((parts) => parts.join('/')),
    fc.array(names, { minLength: 1, maxLength: 3 }).map((parts) => parts.join('/')),
  );

  /** Reads a directory recursively with node:fs. */
  function local(path: string, name = ''): string[] {
    const stat = lstatSync(path);
    if (stat.isSymbolicLink()) return [`${name} -> ${readlinkSync(path)}`];
    if (!stat.isDirectory()) return [`${name} ${stat.nlink} ${readFileSync(path, 'utf8')}`];
    return [
      `${name}/`,
      ...readdirSync(path)
        .sort()
        .flatMap((child) => local(join(path, child), `${name}/${child}`)),
    ];
  }

  async function remote(handle: Buffer, name = ''): Promise<string[]> {
    const { attributes } = await environment.client.getattr(handle);
    if (attributes?.kind === 5) return [`${name} -> ${(await environment.client.readlink(handle)).target}`];
    if (attributes?.kind === 1) {
      const { data, count } = await environment.client.read(handle, 0, 1000);
      return [`${name} ${attributes.links} ${data?.subarray(0, count).toString()}`];
    }
    const { entries } = await environment.client.readdir(handle);
    const lines = [`${name}/`];
    for (const child of entries
      .map((entry) => entry.name)
      .filter((each) => !each.startsWith('.'))
      .sort()) {
      const found = await environment.client.lookup(handle, child);
      lines.push(...(await remote(found.handle ?? handle, `${name}/${child}`)));
    }
    return lines;
  }

  async function walk(root: Buffer, path: string): Promise<{ directory: Buffer; name: string }> {
    const parts = path.split('/');
    let directory = root;
    for (const part of parts.slice(0, -1))
      directory = (await environment.client.lookup(directory, part)).handle ?? Buffer.alloc(24);
    return { directory, name: parts.at(-1) ?? '' };
  }

  async function applyTwo(
    root: Buffer,
    how: 'rename' | 'link',
    from: { directory: Buffer; name: string },
    second: string,
  ): Promise<void> {
    const { client } = environment;
    const to = await walk(root, second);
    if (how === 'rename') await client.rename(from.directory, from.name, to.directory, to.name);
    else {
      const { handle } = await client.lookup(from.directory, from.name);
      if (handle !== undefined) await client.link(handle, to.directory, to.name);
    }
  }

  async function apply(root: Buffer, [how, path, second]: Change): Promise<void> {
    const { client } = environment;
    const place = await walk(root, path);
    const { directory, name } = place;
    if (how === 'mkdir') await client.mkdir(directory, name, { mode: 0o755 });
    else if (how === 'symlink') await client.symlink(directory, name, second, {});
    else if (how === 'remove') await client.remove(directory, name);
    else if (how === 'rmdir') await client.rmdir(directory, name);
    else if (how === 'write') {
      const { handle } = await client.create(directory, name, { mode: 0o644 });
      if (handle !== undefined && handle !== null) await client.write(handle, 0, Buffer.from(second), 2);
    } else await applyTwo(root, how, place, second);
  }

  test('random changes through /mfs and on the node itself look the same from both sides', async () => {
    const root = await node(2);
    let counter = 0;
    await fc.assert(
      fc.property(fc.array(change, { maxLength: 25 }), async (changes) => {
        for (const name of readdirSync(there())) rmSync(there(name), { recursive: true });
        for (const each of changes) {
          await apply(root, each);
          counter += 1;
          if (counter % 5 === 0) symlinkSync('by hand', there(`hand${counter}`));
        }
        expect(await remote(root)).toEqual(local(there()));
      }),
      { numRuns: 25 },
    );
  });
});
