// `farm serve` with nodes that change their roots and shared paths. It knows the server only by NFS.
import { ok } from 'node:assert';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';
import { seeded } from '../balance-simulation.ts';
import { makeImage } from '../made-image.ts';
import { Nfs3Client } from '../nfs3-client.ts';
import { tcpExchange } from '../rpc-client.ts';
import { makeSmallFarm } from '../small-farm.ts';
import { slotBytes, slotCount } from './model.ts';
import { type Load, progressOf, type Tally } from './rounds.ts';
import { type ChangeKind, given, Writer } from './writer.ts';

export const serverAddress = '10.11.0.1';
export const addressOf = (node: number) => `10.11.0.${10 + node}`;
const nodeCount = 100;

/** A writer's node, and the path that it mounts. */
export interface Place {
  readonly node: number;
  readonly path: string;
  readonly name: string;
}

const named = (places: readonly Omit<Place, 'name'>[]) =>
  places.map((place, index): Place => ({ ...place, name: `writer-${index}` }));

/** Several writers share each tree. /srv has a single one, so that nobody else's syncs help it. */
export const busyPlaces = named([
  ...[1, 1, 1, 2].map((node) => ({ node, path: '/' })),
  ...[1, 1, 2, 2].map((node) => ({ node, path: '/home' })),
  { node: 2, path: '/srv' },
  ...[1, 2].map((node) => ({ node, path: '/work' })),
]);
export const lonePlace = named([{ node: 1, path: '/work' }]);
export const asyncPlaces = named(['/home', '/work'].map((path) => ({ node: 1, path })));

/** Writes the farm with the writers' given files. */
export async function makeNfsFarm(farm: string, places: readonly Place[], isAsync: boolean): Promise<void> {
  const text = String.fromCharCode(given.byte).repeat(slotCount * slotBytes);
  const files: Record<string, string> = { 'home/readme': '', 'srv/readme': '', 'work/readme': '' };
  for (const { path, name } of places) {
    if (path !== '/') mkdirSync(join(farm, 'shared', path, name), { recursive: true });
    for (let index = 0; index < given.count; index++) {
      if (path === '/') files[`${name}/given-${index}`] = text;
      else writeFileSync(join(farm, 'shared', path, name, `given-${index}`), text, { mode: given.mode });
    }
  }
  await makeImage(join(farm, 'images'), { name: 'debian-13', files });
  const shared = ['/home', '/srv', '/work'].map(
    (path) => `{ path: ${path}, async: ${isAsync}, squash: none, privileged: false }`,
  );
  makeSmallFarm(farm, [
    ...['name: lab', 'reserve: 0', 'nfs: { processes: 1 }'],
    'sealed: false',
    `networks: { main: { interface: lo, address: ${serverAddress}/24 } }`,
    `profiles: { default: { root_access: { privileged: false }, shared: [${shared.join(', ')}] } }`,
    'nodes:',
    ...Array.from({ length: nodeCount }, (_, index) => {
      const id = index + 1;
      const byte = index.toString(16).padStart(2, '0');
      return `  n${id}: { id: ${id}, mac: "52:54:00:00:01:${byte}", ip: ${addressOf(id)} }`;
    }),
  ]);
}

export class NfsLoad implements Load {
  readonly tallies = new Map<string, Tally>();
  checked = 0;
  private readonly command: string;
  private readonly farm: string;
  private readonly writers: readonly Writer[];
  /** The root handles of nodes that have written nothing, by address. */
  private readonly roots = new Map<string, Buffer>();
  private server: { readonly pid: number; readonly ended: Promise<unknown> } | undefined;
  private working: Promise<unknown> | undefined;

  constructor(command: string, farm: string, places: readonly Place[], random: () => number) {
    this.command = command;
    this.farm = farm;
    this.writers = places.map(({ node, path, name }) => {
      const beforeCommit = (file: string) => syncOnServer(join(farm, 'shared', path, name, file));
      const own = { address: addressOf(node), path, name, random: seeded(random() * 2 ** 31) };
      return new Writer({ ...own, onlyEdits: path === '/srv', ...(path !== '/' && { beforeCommit }) });
    });
  }

  async start(): Promise<void> {
    const args = [this.command, '-C', this.farm, 'serve', '--only', 'nfs', '--log-format', 'json'];
    const server = spawn(process.execPath, args, { detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
    server.stderr.pipe(process.stderr, { end: false });
    ok(server.pid);
    this.server = { pid: server.pid, ended: once(server, 'close') };
    await new Promise<void>((resolve, reject) => {
      createInterface({ input: server.stdout }).on('line', (line) => {
        appendFileSync(join(dirname(this.farm), 'serve.log'), `${line}\n`);
        if (JSON.parse(line).event === 'serve.ready') resolve();
      });
      server.on('exit', () => reject(new Error('farm serve ended before it was ready')));
    });
  }

  async check(): Promise<void> {
    for (const count of await this.eachWriter((writer, client) => writer.check(client))) this.checked += count;
    for (const [address, root] of this.roots) {
      const { status } = await connected(address, (client) => client.getattr(root));
      ok(status === 0, `a handle is not valid: the root of ${address} gives status ${status}`);
    }
  }

  async work(): Promise<void> {
    await this.eachWriter((writer, client) => writer.open(client));
    this.working = this.eachWriter(async (writer, client) => {
      const tally = this.tallyOf(writer);
      try {
        while (this.server !== undefined) {
          if (await writer.step(client)) tally.acknowledged += 1;
          else await delay(10);
          tally.answered += 1;
        }
      } catch (error) {
        if (this.server !== undefined || !(error instanceof Unanswered)) throw error;
      }
    });
  }

  /** Has each writer make these changes, one after the other. */
  async change(...kinds: readonly ChangeKind[]): Promise<void> {
    await this.eachWriter(async (writer, client) => {
      const tally = this.tallyOf(writer);
      if (tally.answered === 0) await writer.open(client);
      for (const kind of kinds) {
        if (await writer.change(client, kind)) tally.acknowledged += 1;
        tally.answered += 1;
      }
    });
  }

  private tallyOf({ options: { name } }: Writer): Tally {
    const tally = this.tallies.get(name) ?? { answered: 0, acknowledged: 0 };
    this.tallies.set(name, tally);
    return tally;
  }

  progress(changes: number, how: keyof Tally): Promise<void> {
    for (const writer of this.writers) this.tallyOf(writer);
    return progressOf(this.tallies, changes, how);
  }

  /** Gets handles by calls that change nothing: a new node mounts its root, and each writer opens a file. */
  async finish(): Promise<void> {
    const address = addressOf(Math.min(3 + this.roots.size, nodeCount));
    const { handle } = await connected(address, (client) => client.mount('/'));
    ok(handle, `${address} cannot mount its root`);
    this.roots.set(address, handle);
    await this.eachWriter((writer, client) => writer.open(client));
  }

  async kill(): Promise<void> {
    const { server } = this;
    ok(server);
    this.server = undefined;
    process.kill(-server.pid, 'SIGKILL');
    await Promise.all([server.ended, this.working]);
  }

  /** Ends the server in order. */
  async stop(): Promise<void> {
    const { server } = this;
    ok(server);
    this.server = undefined;
    process.kill(server.pid, 'SIGTERM');
    await server.ended;
  }

  /** Runs one of farm's commands, and returns its output whatever its exit status. */
  outputOf(...args: readonly string[]): Promise<string> {
    return new Promise((resolve) => {
      execFile(process.execPath, [this.command, '-C', this.farm, ...args], (_error, stdout) => resolve(stdout));
    });
  }

  get log(): string {
    return readFileSync(join(dirname(this.farm), 'serve.log'), 'utf8');
  }

  private eachWriter<Result>(act: (writer: Writer, client: Nfs3Client) => Promise<Result>): Promise<Result[]> {
    return Promise.all(
      this.writers.map((writer) => connected(writer.options.address, (client) => act(writer, client))),
    );
  }
}

/** The connection closed before the reply. */
class Unanswered extends Error {}

export async function connected<Result>(
  address: string,
  act: (client: Nfs3Client) => Promise<Result>,
): Promise<Result> {
  const { exchange, socket } = await tcpExchange(2049, serverAddress, address);
  const lost = () => Promise.reject(new Unanswered('the server has closed a connection'));
  const client = new Nfs3Client((message) => (socket.destroyed ? lost() : exchange(message).catch(lost)));
  return act(client).finally(() => socket.destroy());
}

/** Another program syncs a file, if it is there. A descriptor that is opened afterwards reports no error of that sync. */
function syncOnServer(path: string): Promise<unknown> {
  return Promise.allSettled([open(path).then((file) => file.sync().finally(() => file.close()))]);
}
