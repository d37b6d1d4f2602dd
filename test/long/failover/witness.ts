// A node of the failover test: Linux's NFS client with rpc.statd, running witness.pl on its root and on /home.
import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, readlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sharedImages } from '../../support/farm-under-test.ts';
import { Guest } from '../../support/guest.ts';
import type { Room } from './room.ts';
import { debianImage } from './server-disk.ts';

export class Witness {
  readonly name: string;
  private readonly guest: Guest;
  private readonly scratch: string;
  private readonly paths: readonly string[];

  static async start(room: Room, id: number): Promise<Witness> {
    const name = `n${id}`;
    const scratch = join(room.directory, name);
    const files = join(scratch, 'files.tar');
    mkdirSync(scratch);
    execFileSync('tar', ['-cf', files, '-C', fileURLToPath(new URL('.', import.meta.url)), 'witness.pl']);
    room.addTap(name, 'nodes');
    const network = { space: room.space, tap: name, mac: `52:54:00:00:01:0${id}`, address: `10.11.0.1${id}/24` };
    const guest = await Guest.start({ image: debianImage, files, scratch, memoryMiB: 256, ...network });
    return new Witness(name, guest, scratch);
  }

  private constructor(name: string, guest: Guest, scratch: string) {
    this.name = name;
    this.guest = guest;
    this.scratch = scratch;
    this.paths = [`/mnt/${name}`, `/home/${name}`];
  }

  /** Mounts as a booted node does, takes a lock for good, and begins to write. The console shows lockd's warnings. */
  async begin(): Promise<void> {
    const root = `/minimal/${readlinkSync(join(sharedImages, 'minimal/current'))}`;
    const options = 'vers=3,proto=tcp,mountproto=tcp,port=2049,mountport=2049,hard';
    await this.guest.run(
      `dmesg -n 5 && hostname ${this.name} && mkdir -p /run/rpcbind && rpcbind && rpc.statd --no-notify &&
      mount -t nfs -o ${options},nolock 10.11.0.1:${root} /mnt && mount -t nfs -o ${options} 10.11.0.1:/home /home`,
      180,
    );
    await this.startTasks(`hold /home/held-${this.name}`, ...this.paths.map((path) => `write ${path}`));
  }

  /** Begins to compete for locks. */
  compete(other: Witness): Promise<void> {
    return this.startTasks(`steal /home/held-${other.name}`, 'count /home/counter');
  }

  private async startTasks(...tasks: readonly string[]): Promise<void> {
    await this.guest.run(`${tasks.map((task) => `perl /witness.pl ${task} &`).join(' ')} true`);
  }

  /** Returns the rest of each line that begins so. Throws if a call has failed on the node. */
  lines(start: string): readonly string[] {
    const text = readFileSync(join(this.scratch, 'console.log'), 'latin1');
    const [failure] = /broken .*|lockd: failed to reclaim.*/.exec(text) ?? [];
    if (failure !== undefined) throw new Error(`${this.name}: ${failure}`);
    return [...text.matchAll(new RegExp(`${start} (\\S+)\\r?\\n`, 'g'))].map(([, rest = '']) => rest);
  }

  /** The number of acknowledged rounds of each writer. */
  written(): readonly number[] {
    return this.paths.map((path) => Number(this.lines(`wrote ${path}`).at(-1) ?? -1) + 1);
  }

  /** The number of acknowledged fsync calls of each writer. */
  synced(): readonly number[] {
    return this.paths.map((path) => this.lines(`synced ${path}`).length);
  }

  /** Reads back from the server all that it has acknowledged. */
  async verify(): Promise<void> {
    const counts = this.written();
    for (const [index, path] of this.paths.entries())
      await this.guest.run(`perl /witness.pl verify ${path} ${counts[index]}`, 300);
  }

  off(): Promise<void> {
    return this.guest.off();
  }
}
