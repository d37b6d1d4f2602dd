// Repeatedly starts and kills `farm serve` while two nodes write, then verifies every acknowledged change. Runs in the
// namespace of killed-server.ts. Arguments: farm command, farm directory, image path, number of kills, seed.
import { deepStrictEqual, ok, strictEqual } from 'node:assert';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { seeded } from './balance-simulation.ts';
import { type Action, changed, choose, described, found, perform, type State } from './file-actions.ts';
import { Nfs3Client } from './nfs3-client.ts';
import { type Exchange, tcpExchange } from './rpc-client.ts';

const [command = '', farm = '', image = '', kills = '', seed = ''] = process.argv.slice(2);
const random = seeded(Number(seed));
const counts = { kills: 0, acknowledged: 0, unanswered: 0, whileRewriting: 0, found: 0 };
/** Maximum replies before a kill. */
const repliesMax = 800;

/** The connection closed before the reply. */
class Unanswered extends Error {}

/**
 * Simulates a program that keeps modifying a few files and adding permanent ones. Like Linux, it retains its handles
 * across server restarts.
 */
class Writer {
  readonly address: string;
  private readonly mounted: string;
  private readonly name: string;
  private directory: Buffer = Buffer.alloc(0);
  private state: State = new Map();
  private unanswered: Action | undefined;
  private added = 0;

  constructor(address: string, mounted: string, name: string) {
    this.address = address;
    this.mounted = mounted;
    this.name = name;
  }

  private get log(): string {
    return join(farm, '..', `${this.name}.log`);
  }

  async begin(client: Nfs3Client): Promise<void> {
    const { handle: root } = await client.mount(this.mounted);
    const handle = root && (await client.mkdir(root, this.name)).handle;
    ok(handle, `${this.mounted} cannot be written`);
    this.directory = handle;
    appendFileSync(this.log, '');
  }

  /** Retries the unacknowledged change, and compares the modified files with the model. */
  async resume(client: Nfs3Client): Promise<void> {
    if (this.unanswered !== undefined) await this.change(client, this.unanswered, true);
    deepStrictEqual(described(await found(client, this.directory)), described(this.state));
  }

  async work(client: Nfs3Client): Promise<void> {
    await this.resume(client);
    for (let round = 0; round < repliesMax; round++) {
      await this.change(client, choose(this.state, random), false);
      const name = `${this.name}-${this.added++}`;
      const { handle } = await client.create(this.directory, name, { mode: 0o600 });
      ok(handle, `${name} was refused`);
      strictEqual((await client.write(handle, 0, Buffer.from(name), 2)).status, 0);
      this.note('added', name, handle.toString('hex'));
    }
  }

  private async change(client: Nfs3Client, action: Action, isRepeated: boolean): Promise<void> {
    this.unanswered = action;
    await perform(client, this.directory, action, isRepeated);
    this.unanswered = undefined;
    this.state = changed(this.state, action);
    this.note(action.kind, action.name);
  }

  private note(...words: readonly string[]): void {
    appendFileSync(this.log, `${words.join(' ')}\n`);
    counts.acknowledged += 1;
  }

  /** Looks up each added file by name, and reads it through its old handle. */
  async verify(client: Nfs3Client): Promise<void> {
    await this.resume(client);
    for (const [, name = '', handle = ''] of readFileSync(this.log, 'utf8').matchAll(/^added (\S+) (\S+)$/gm)) {
      strictEqual((await client.lookup(this.directory, name)).handle?.toString('hex'), handle, `${name} is missing`);
      strictEqual((await client.read(Buffer.from(handle, 'hex'), 0, 100)).data?.toString(), name);
      counts.found += 1;
    }
  }
}

const writers = ['10.11.0.11', '10.11.0.12'].flatMap((address, node) =>
  [image, image, image, '/home'].map((path, index) => new Writer(address, path, `writer-${node}-${index}`)),
);

/**
 * Starts the server and runs all writers concurrently. Kills it after `replies` replies, or stops it cleanly when they
 * finish.
 */
async function serve(act: 'begin' | 'work' | 'verify', replies = Number.POSITIVE_INFINITY): Promise<void> {
  const started = Date.now();
  const args = [command, '-C', farm, 'serve', '--only', 'nfs', '--log-format', 'json'];
  const server = spawn(process.execPath, args, { detached: true, stdio: ['ignore', 'pipe', 'pipe'] });
  server.stderr.pipe(process.stderr, { end: false });
  const { pid } = server;
  ok(pid);
  const ended = once(server, 'close');
  await new Promise<void>((resolve, reject) => {
    createInterface({ input: server.stdout }).on('line', (line) => {
      const { event, level } = JSON.parse(line);
      ok(level !== 'error', line);
      if (event === 'serve.ready') resolve();
    });
    server.on('exit', () => reject(new Error('farm serve ended before it was ready')));
  });
  let left = replies;
  const count = (reply: Buffer): Buffer => {
    const isRewriting = ['n1', 'n2'].some(
      (node) =>
        (statSync(join(farm, 'state', 'private', node, 'journal.new'), { throwIfNoEntry: false })?.mtimeMs ?? 0) >
        started,
    );
    if (left > 0 && (--left === 0 || (act === 'work' && isRewriting && random() < 0.05))) {
      left = 0;
      counts.kills += 1;
      counts.whileRewriting += Number(isRewriting);
      process.kill(counts.kills % 4 === 0 ? pid : -pid, 'SIGKILL'); // the main process alone, or with its NFS processes
    }
    return reply;
  };
  const connected = await Promise.all(
    writers.map(async (writer) => ({ writer, ...(await tcpExchange(2049, '10.11.0.1', writer.address)) })),
  );
  await Promise.all(
    connected.map(async ({ writer, exchange, socket }) => {
      const lost = () => Promise.reject(new Unanswered());
      const counted: Exchange = (message) => (socket.destroyed ? lost() : exchange(message).then(count, lost));
      try {
        await writer[act](new Nfs3Client(counted));
      } catch (error) {
        if (!(error instanceof Unanswered) || left > 0) throw error;
        counts.unanswered += 1;
      }
      socket.destroy();
    }),
  );
  if (left > 0) server.kill('SIGTERM');
  await ended;
}

await serve('begin');
// Every tenth kill follows the first reply, while other trees are still being opened.
for (let kill = 1; kill <= Number(kills); kill++)
  await serve('work', kill % 10 === 2 ? 1 : Math.ceil(random() * repliesMax));
await serve('verify');
console.log(JSON.stringify(counts));
