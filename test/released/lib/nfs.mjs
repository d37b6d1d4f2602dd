// A small client of NFSv3, MOUNT and NLM over TCP (RFC 1813, XNFS C702). It shares no code with farm, and calls from
// ports below 1024 as nodes do. Run as a program, it takes each line of stdin as { server, from, ask: [...] }, makes
// those calls on a new connection, and prints a line with { answers } or { error }.
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { createInterface } from 'node:readline';

class Writer {
  parts = [];
  u32(...numbers) {
    for (const number of numbers) {
      const bytes = Buffer.alloc(4);
      bytes.writeUInt32BE(number >>> 0);
      this.parts.push(bytes);
    }
    return this;
  }
  u64(number) {
    const bytes = Buffer.alloc(8);
    bytes.writeBigUInt64BE(BigInt(number));
    this.parts.push(bytes);
    return this;
  }
  opaque(value) {
    const bytes = Buffer.isBuffer(value) ? value : Buffer.from(value);
    this.u32(bytes.length);
    this.parts.push(bytes, Buffer.alloc((4 - (bytes.length % 4)) % 4));
    return this;
  }
  bytes() {
    return Buffer.concat(this.parts);
  }
}

class Reader {
  at = 0;
  constructor(bytes) {
    this.bytes = bytes;
  }
  u32() {
    this.at += 4;
    return this.bytes.readUInt32BE(this.at - 4);
  }
  u64() {
    this.at += 8;
    return this.bytes.readBigUInt64BE(this.at - 8);
  }
  opaque() {
    const length = this.u32();
    const from = this.at;
    this.at += length + ((4 - (length % 4)) % 4);
    return this.bytes.subarray(from, from + length);
  }
  skip(count) {
    this.at += count;
  }
}

const statuses = {
  1: 'PERM',
  2: 'NOENT',
  5: 'IO',
  13: 'ACCES',
  17: 'EXIST',
  20: 'NOTDIR',
  21: 'ISDIR',
  22: 'INVAL',
  27: 'FBIG',
  28: 'NOSPC',
  30: 'ROFS',
  63: 'NAMETOOLONG',
  66: 'NOTEMPTY',
  69: 'DQUOT',
  70: 'STALE',
  10001: 'BADHANDLE',
  10004: 'NOTSUPP',
};
const kinds = [undefined, 'file', 'directory', 'block', 'character', 'symlink', 'socket', 'fifo'];

function refuse(status, what) {
  throw Object.assign(new Error(`${what}: ${statuses[status] ?? status}`), {
    status: statuses[status] ?? String(status),
  });
}

/** Shows a file name, which is any bytes: bytes that are not printable UTF-8 become \xNN. */
export function shown(name) {
  const text = name.toString('utf8');
  if (
    Buffer.from(text).equals(name) &&
    [...text].every((character) => character >= ' ' && character !== '\x7f' && character !== '\\')
  )
    return text;
  return [...name]
    .map((byte) =>
      byte < 0x20 || byte > 0x7e || byte === 0x5c
        ? `\\x${byte.toString(16).padStart(2, '0')}`
        : String.fromCharCode(byte),
    )
    .join('');
}

export function meant(text) {
  const parts = [];
  for (const [part] of text.matchAll(/\\x[0-9a-f]{2}|[^\\]+|\\/gs))
    parts.push(/^\\x..$/.test(part) ? Buffer.from(part.slice(2), 'hex') : Buffer.from(part));
  return Buffer.concat(parts);
}

const namesOf = (path) =>
  path
    .split('/')
    .filter((part) => part !== '')
    .map(meant);

async function openSocket(host, port, localAddress) {
  for (let attempt = 0; ; attempt += 1) {
    const localPort = 600 + Math.floor(Math.random() * 400);
    const socket = connect({ host, port, localAddress, localPort });
    try {
      await new Promise((resolve, reject) => socket.once('connect', resolve).once('error', reject));
      return socket.setNoDelay(true);
    } catch (error) {
      if ((error.code !== 'EADDRINUSE' && error.code !== 'EADDRNOTAVAIL') || attempt > 50) throw error;
    }
  }
}

export class Client {
  static async open(host, localAddress, port = 2049) {
    const client = new Client();
    client.socket = await openSocket(host, port, localAddress);
    // A number of its own for each run: the server keeps answers by xid, for clients that ask again.
    client.xid = Math.floor(Math.random() * 2 ** 31);
    client.waiting = new Map();
    client.user = { uid: 0, gid: 0 };
    let held = Buffer.alloc(0);
    let record = [];
    client.socket.on('data', (chunk) => {
      held = Buffer.concat([held, chunk]);
      while (held.length >= 4) {
        const mark = held.readUInt32BE(0);
        const length = mark & 0x7fffffff;
        if (held.length < 4 + length) break;
        record.push(held.subarray(4, 4 + length));
        held = held.subarray(4 + length);
        if (mark >>> 31 === 0) continue;
        const whole = Buffer.concat(record);
        record = [];
        client.waiting.get(whole.readUInt32BE(0))?.resolve(whole);
        client.waiting.delete(whole.readUInt32BE(0));
      }
    });
    const fail = () => {
      for (const { reject } of client.waiting.values()) reject(new Error('the server closed the connection'));
      client.waiting.clear();
    };
    client.socket.on('close', fail).on('error', fail);
    return client;
  }

  close() {
    this.socket.destroy();
  }

  async call(program, version, procedure, args) {
    const xid = ++this.xid;
    const user = new Writer().u32(0).opaque('check').u32(this.user.uid, this.user.gid, 0).bytes();
    const message = Buffer.concat([
      new Writer().u32(xid, 0, 2, program, version, procedure, 1).opaque(user).u32(0, 0).bytes(),
      args.bytes(),
    ]);
    const reply = new Promise((resolve, reject) => {
      this.waiting.set(xid, { resolve, reject });
      setTimeout(() => reject(new Error(`no answer to procedure ${procedure} of ${program} in 10 s`)), 10_000).unref();
    });
    this.socket.write(Buffer.concat([new Writer().u32(0x80000000 + message.length).bytes(), message]));
    const from = new Reader(await reply);
    from.skip(8);
    if (from.u32() !== 0) throw new Error('RPC denied');
    from.skip(4);
    from.skip(from.u32());
    const status = from.u32();
    if (status !== 0) throw new Error(`RPC status ${status}`);
    return from;
  }

  nfs(procedure, args) {
    return this.call(100003, 3, procedure, args);
  }

  async mount(path) {
    const from = await this.call(100005, 3, 1, new Writer().opaque(path));
    const status = from.u32();
    if (status !== 0) refuse(status, `mount ${path}`);
    return Buffer.from(from.opaque());
  }

  async exports() {
    const from = await this.call(100005, 3, 5, new Writer());
    const paths = [];
    while (from.u32() === 1) {
      paths.push(from.opaque().toString());
      while (from.u32() === 1) from.opaque();
    }
    return paths;
  }

  async attributes(handle) {
    const from = await this.nfs(1, new Writer().opaque(handle));
    const status = from.u32();
    if (status !== 0) refuse(status, 'getattr');
    return readAttributes(from);
  }

  async lookup(directory, name) {
    const from = await this.nfs(3, new Writer().opaque(directory).opaque(name));
    const status = from.u32();
    if (status !== 0) refuse(status, `lookup ${shown(name)}`);
    return Buffer.from(from.opaque());
  }

  async walk(root, path) {
    let handle = root;
    for (const name of namesOf(path)) handle = await this.lookup(handle, name);
    return handle;
  }

  async parent(root, path) {
    const names = namesOf(path);
    const name = names.pop();
    let handle = root;
    for (const each of names) handle = await this.lookup(handle, each);
    return [handle, name];
  }

  async read(handle) {
    const pieces = [];
    for (let offset = 0; ;) {
      const from = await this.nfs(6, new Writer().opaque(handle).u64(offset).u32(65536));
      const status = from.u32();
      if (status !== 0) refuse(status, 'read');
      if (from.u32() === 1) readAttributes(from);
      const count = from.u32();
      const isEnd = from.u32() === 1;
      pieces.push(Buffer.from(from.opaque()));
      offset += count;
      if (isEnd || count === 0) return Buffer.concat(pieces);
    }
  }

  async target(handle) {
    const from = await this.nfs(5, new Writer().opaque(handle));
    const status = from.u32();
    if (status !== 0) refuse(status, 'readlink');
    if (from.u32() === 1) readAttributes(from);
    return Buffer.from(from.opaque());
  }

  async names(directory) {
    const names = [];
    let cookie = 0n;
    let verifier = Buffer.alloc(8);
    for (;;) {
      const to = new Writer().opaque(directory).u64(cookie);
      to.parts.push(verifier);
      const from = await this.nfs(16, to.u32(32768));
      const status = from.u32();
      if (status !== 0) refuse(status, 'readdir');
      if (from.u32() === 1) readAttributes(from);
      verifier = Buffer.from(from.bytes.subarray(from.at, from.at + 8));
      from.skip(8);
      while (from.u32() === 1) {
        from.u64();
        const name = Buffer.from(from.opaque());
        cookie = from.u64();
        if (name.toString() !== '.' && name.toString() !== '..') names.push(name);
      }
      if (from.u32() === 1) return names;
    }
  }

  async made(procedure, args, what) {
    const from = await this.nfs(procedure, args);
    const status = from.u32();
    if (status !== 0) refuse(status, what);
    return from.u32() === 1 ? Buffer.from(from.opaque()) : undefined;
  }

  async plain(procedure, args, what) {
    const status = (await this.nfs(procedure, args)).u32();
    if (status !== 0) refuse(status, what);
  }

  async write(handle, data, offset = 0, stable = 2) {
    for (let at = 0; at < data.length; at += 32768) {
      const piece = data.subarray(at, at + 32768);
      await this.plain(
        7,
        new Writer()
          .opaque(handle)
          .u64(offset + at)
          .u32(piece.length, stable)
          .opaque(piece),
        'write',
      );
    }
  }

  set(handle, change) {
    return this.plain(
      2,
      new Writer()
        .opaque(handle)
        .u32(...sattr(change))
        .u32(0),
      'setattr',
    );
  }
}

/** The words of a sattr3 (RFC 1813 2.5): mode, uid, gid, size, atime and mtime; `mtime` is [seconds, nanoseconds]. */
function sattr({ mode, uid, gid, size, mtime } = {}) {
  const perhaps = (value) => (value === undefined ? [0] : [1, value]);
  return [
    ...perhaps(mode),
    ...perhaps(uid),
    ...perhaps(gid),
    ...(size === undefined ? [0] : [1, Math.floor(size / 2 ** 32), size]),
    ...(mtime === undefined ? [0, 0] : [2, ...mtime, 2, ...mtime]),
  ];
}

function readAttributes(from) {
  const [kind, mode, links, uid, gid] = Array.from({ length: 5 }, () => from.u32());
  const [size, used] = [from.u64(), from.u64()];
  const device = [from.u32(), from.u32()];
  from.u64();
  const id = from.u64();
  from.skip(8);
  const mtime = `${from.u32()}.${String(from.u32()).padStart(9, '0')}`;
  from.skip(8);
  return {
    kind: kinds[kind],
    mode: mode.toString(8).padStart(4, '0'),
    links,
    owner: `${uid}:${gid}`,
    size: Number(size),
    used: Number(used),
    device: device.join(','),
    id: String(id),
    mtime,
  };
}

const sha = (bytes) => createHash('sha256').update(bytes).digest('hex');

/**
 * Describes an object as a client sees it: a file by the hash of its content, a symlink by its target, a device by its
 * numbers.
 */
async function about(client, handle) {
  const { kind, mode, links, owner, size, device, mtime } = await client.attributes(handle);
  const content =
    kind === 'file'
      ? sha(await client.read(handle))
      : kind === 'symlink'
        ? `-> ${shown(await client.target(handle))}`
        : kind === 'block' || kind === 'character'
          ? device
          : '';
  // A server may choose the size and the link count of a directory, so they are left out.
  return {
    kind,
    mode,
    owner,
    size: kind === 'directory' ? undefined : size,
    links: kind === 'directory' ? undefined : links,
    mtime,
    content,
  };
}

async function list(client, root) {
  const entries = {};
  const visit = async (handle, path) => {
    const seen = await about(client, handle);
    entries[path === '' ? '/' : path] = seen;
    if (seen.kind !== 'directory') return;
    for (const name of await client.names(handle))
      await visit(await client.lookup(handle, name), `${path}/${shown(name)}`);
  };
  await visit(root, '');
  return Object.fromEntries(Object.entries(entries).sort(([a], [b]) => (a < b ? -1 : 1)));
}

const dataOf = ({ text, repeat = 1, hex }) =>
  hex === undefined ? Buffer.from(text.repeat(repeat)) : Buffer.from(hex, 'hex');

const deeds = {
  mount: async (client, { path }) => {
    client.root = await client.mount(path);
  },
  as: async (client, { uid, gid }) => {
    client.user = { uid, gid };
  },
  exports: (client) => client.exports(),
  list: (client) => list(client, client.root),
  /** Asks for an object by a file handle from an earlier server, without mounting anything. */
  held: async (client, { handle }) => {
    const found = Buffer.from(handle, 'hex');
    return about(client, found);
  },
  handle: async (client, { path }) => {
    const handle = await client.walk(client.root, path);
    return { handle: handle.toString('hex'), ...(await about(client, handle)) };
  },
  read: async (client, { path }) => (await client.read(await client.walk(client.root, path))).toString(),
  /** Makes a file, or takes the existing one, writes to it and changes its attributes. */
  write: async (client, { path, at = 0, stable, cut, attributes, ...data }) => {
    const [directory, name] = await client.parent(client.root, path);
    await client.made(
      8,
      new Writer()
        .opaque(directory)
        .opaque(name)
        .u32(0)
        .u32(...sattr({})),
      `create ${path}`,
    );
    const handle = await client.lookup(directory, name);
    if (cut !== undefined) await client.set(handle, { size: cut });
    if (data.text !== undefined || data.hex !== undefined) await client.write(handle, dataOf(data), at, stable);
    if (attributes !== undefined) await client.set(handle, attributes);
    if (stable === 0) await client.plain(21, new Writer().opaque(handle).u64(0).u32(0), 'commit');
  },
  set: async (client, { path, attributes }) => client.set(await client.walk(client.root, path), attributes),
  mkdir: async (client, { path, attributes }) => {
    const [directory, name] = await client.parent(client.root, path);
    await client.made(
      9,
      new Writer()
        .opaque(directory)
        .opaque(name)
        .u32(...sattr(attributes)),
      `mkdir ${path}`,
    );
  },
  symlink: async (client, { path, target, attributes }) => {
    const [directory, name] = await client.parent(client.root, path);
    await client.made(
      10,
      new Writer()
        .opaque(directory)
        .opaque(name)
        .u32(...sattr(attributes))
        .opaque(meant(target)),
      `symlink ${path}`,
    );
  },
  /** Makes a special file. `kind` is an ftype3 (RFC 1813 2.5): 3 block device, 4 character device, 6 socket, 7 FIFO. */
  mknod: async (client, { path, kind, device = [], attributes }) => {
    const [directory, name] = await client.parent(client.root, path);
    await client.made(
      11,
      new Writer()
        .opaque(directory)
        .opaque(name)
        .u32(kind)
        .u32(...sattr(attributes), ...device),
      `mknod ${path}`,
    );
  },
  remove: async (client, { path }) => {
    const [directory, name] = await client.parent(client.root, path);
    await client.plain(12, new Writer().opaque(directory).opaque(name), `remove ${path}`);
  },
  rmdir: async (client, { path }) => {
    const [directory, name] = await client.parent(client.root, path);
    await client.plain(13, new Writer().opaque(directory).opaque(name), `rmdir ${path}`);
  },
  rename: async (client, { path, to }) => {
    const [from, name] = await client.parent(client.root, path);
    const [directory, newName] = await client.parent(client.root, to);
    await client.plain(14, new Writer().opaque(from).opaque(name).opaque(directory).opaque(newName), `rename ${path}`);
  },
  link: async (client, { path, to }) => {
    const [directory, name] = await client.parent(client.root, to);
    await client.plain(
      15,
      new Writer()
        .opaque(await client.walk(client.root, path))
        .opaque(directory)
        .opaque(name),
      `link ${to}`,
    );
  },
  /** Locks a whole file by NLM version 4, which has a port of its own. The lock stays when this client is gone. */
  lock: async (client, { path, caller, server, from }) => {
    const handle = await client.walk(client.root, path);
    const locker = await Client.open(server, from, 4045);
    const args = new Writer()
      .opaque('c')
      .u32(0, 1)
      .opaque(caller)
      .opaque(handle)
      .opaque('owner')
      .u32(4711)
      .u64(0)
      .u64(0)
      .u32(0, 3);
    const answer = await locker.call(100021, 4, 2, args);
    answer.opaque();
    const status = answer.u32();
    locker.close();
    return { status };
  },
};

export async function run({ server, from, ask }) {
  const client = await Client.open(server, from);
  const answers = [];
  for (const { deed, fine, ...rest } of ask) {
    try {
      answers.push((await deeds[deed](client, { server, from, ...rest })) ?? 'done');
    } catch (error) {
      if (error.status === undefined || fine === false)
        throw new Error(`${deed} ${JSON.stringify(rest)}: ${error.message}`, { cause: error });
      answers.push({ refused: error.status });
    }
  }
  client.close();
  return answers;
}

if (import.meta.main) {
  const reply = (value) => writeFileSync(1, `${JSON.stringify(value)}\n`);
  // Ending closes whatever connection the failed question has left open.
  const fail = ({ message }) => {
    reply({ error: message });
    process.exit(1);
  };
  process.on('uncaughtException', fail);
  for await (const line of createInterface({ input: process.stdin })) {
    const late = setTimeout(fail, 60_000, new Error('no answer within 60 s'));
    reply({ answers: await run(JSON.parse(line)) });
    clearTimeout(late);
  }
}
