// A TPM 2.0 for tests without QEMU: swtpm behind a pseudo-terminal, which stands in for /dev/tpmrm0.
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { Duplex } from 'node:stream';
import { promisify } from 'node:util';
import { vi } from 'vitest';
import { imagesSource } from '../../src/image/recipe.ts';

const createPrimaryCode = 0x131;
/** TPM2_FlushContext of the first transient object. */
const flushKey = '80010000000e0000016580000000';

export class SoftwareTpm {
  /** The value for `TPM_DEVICE`. */
  readonly device: string;
  /** Responses in hex that the next commands get instead of the TPM's. An undefined entry lets one command through. */
  readonly injected: (string | undefined)[] = [];
  private readonly children: readonly ChildProcess[];
  private readonly channel: Duplex;

  /** Switches on the TPM whose state is in `directory`. A new directory gives a new TPM. */
  static async start(directory: string): Promise<SoftwareTpm> {
    mkdirSync(directory, { recursive: true });
    const tpm = new SoftwareTpm(directory);
    await vi.waitUntil(() => existsSync(tpm.device), { timeout: 15_000 });
    return tpm;
  }

  private constructor(directory: string) {
    this.device = join(directory, 'device');
    const swtpm = spawn(
      'swtpm',
      ['chardev', '--tpm2', '--fd', '3', '--tpmstate', `dir=${directory}`, '--flags', 'not-need-init,startup-clear'],
      { stdio: ['ignore', 'ignore', 'inherit', 'pipe'] },
    );
    const channel = swtpm.stdio[3];
    if (!(channel instanceof Duplex)) throw new Error('swtpm has no command channel');
    this.channel = channel;
    const terminal = spawn('socat', [`PTY,link=${this.device},rawer`, 'STDIO'], { stdio: ['pipe', 'pipe', 'inherit'] });
    terminal.stdout.on('data', async (command: Buffer) => {
      terminal.stdin.write(Buffer.from(await this.respond(command), 'hex'));
    });
    this.children = [terminal, swtpm];
  }

  /** Sends a command to the TPM and returns its response, both in hex. */
  async execute(command: string): Promise<string> {
    this.channel.write(Buffer.from(command, 'hex'));
    const [response] = await once(this.channel, 'data');
    return response.toString('hex');
  }

  /** Returns the line that the initramfs's tpm-quote prints for `data`. */
  async quote(data: Buffer): Promise<string> {
    const args = ['sh', join(imagesSource, 'initramfs/tpm-quote'), data.toString('hex')];
    const { stdout } = await promisify(execFile)('busybox', args, { env: { ...process.env, TPM_DEVICE: this.device } });
    return stdout;
  }

  /** Cuts the power: the TPM gets no TPM2_Shutdown. */
  async stop(): Promise<void> {
    for (const child of this.children) if (child.kill()) await once(child, 'exit');
  }

  private async respond(command: Buffer): Promise<string> {
    const injected = this.injected.shift();
    if (injected !== undefined) return injected;
    // The kernel's resource manager would have unloaded the previous caller's key.
    if (command.readUInt32BE(6) === createPrimaryCode) await this.execute(flushKey);
    return this.execute(command.toString('hex'));
  }
}
