// The network traffic of one PC from power-on to `up`. The PC needs no time to compute.
import { appendFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { errorMessage } from '../../src/base/errors.ts';
import type { RootCalls } from './calls.ts';
import { DhcpClients, dhcpClientPort } from './dhcp.ts';
import { withHttp } from './http.ts';
import { nicModule, type Pack } from './image.ts';
import { farmUrl, type Menu, packUrl, parseMenu } from './menu.ts';
import { killProcessesIn } from './namespace.ts';
import { type Host, type Network, receivedBytes } from './network.ts';
import { mountNfs, Replay } from './nfs.ts';
import { getPack } from './pack.ts';
import { readByTftp } from './tftp.ts';

/** What all PCs share. */
export interface Room {
  readonly network: Network;
  readonly dhcp: DhcpClients;
  readonly pack: Pack | undefined;
  /** For the PCs' files and log. */
  readonly directory: string;
  readonly log: (line: string) => void;
}

/** The PCs' messages go to pcs.log in `logDirectory`. */
export async function openRoom(
  network: Network,
  pack: Pack | undefined,
  directory: string,
  logDirectory: string,
): Promise<Room> {
  return {
    network,
    dhcp: new DhcpClients(await network.listenToBroadcasts(dhcpClientPort)),
    pack,
    directory,
    log: (line) => appendFileSync(join(logDirectory, 'pcs.log'), `${new Date().toISOString()} ${line}\n`),
  };
}

export const stages = ['loader', 'initramfs', 'pack', 'up'] as const;
type Stage = (typeof stages)[number];

export type Outcome =
  | { readonly kind: 'up' }
  | { readonly kind: 'gave up'; readonly reason: string }
  | { readonly kind: 'switched off'; readonly midDownload: boolean };

/** The pause of farm's iPXE script after a failed download. */
const retryDelayMs = 5000;
const pollIntervalMs = 20;

export class Pc {
  /** When each stage was reached, by `performance.now()`. */
  readonly reached = new Map<Stage, number>();
  readonly retries = { dhcp: 0, tftp: 0, http: 0 };
  /** Recorded calls whose file this root lacks. */
  skippedCalls = 0;
  readonly host: Host;
  private readonly room: Room;
  readonly signal: AbortSignal;

  /** When `signal` aborts, the PC gives up. */
  constructor(host: Host, room: Room, signal: AbortSignal) {
    this.host = host;
    this.room = room;
    this.signal = signal;
  }

  /** A PC that `losesPower` is switched off while it downloads the pack. */
  async boot(calls: RootCalls, { losesPower = false, alwaysLoads = false } = {}): Promise<Outcome> {
    try {
      const menu = await this.startInitramfs();
      const pack = await this.choosePack(menu, alwaysLoads);
      if (pack !== undefined && losesPower) return await this.switchOffDuringDownload(pack);
      if (pack !== undefined) await this.downloadPack(pack, await this.fetchPieceList(pack));
      await this.report(menu, '/stage?stage=root');
      using root = await mountNfs(this.host, menu.args.get('farm.root') ?? '', this.signal);
      this.skippedCalls = await new Replay(root).makeAll(pack === undefined ? calls.plain : calls.withPack);
      this.reached.set('up', performance.now());
      await this.report(menu, '/stage?stage=up');
      return { kind: 'up' };
    } catch (error) {
      const reason = errorMessage(this.signal.aborted ? this.signal.reason : error);
      this.log(`gave up: ${reason}`);
      return { kind: 'gave up', reason };
    }
  }

  /** Runs the boot until the initramfs has its network. */
  async startInitramfs(): Promise<Menu> {
    const menu = await this.runFirmware();
    await this.persist('dhcp', () => this.lease('initramfs'));
    await this.report(menu, '/stage?stage=initramfs');
    await this.report(menu, `/modules?names=${nicModule}`);
    return menu;
  }

  /** Returns the boot pack that the PC should load. With `alwaysLoads` it asks no advice. */
  async choosePack(menu: Menu, alwaysLoads = false): Promise<URL | undefined> {
    const offered = packUrl(menu);
    return offered !== undefined && (alwaysLoads || !(await this.isAlone(offered))) ? offered : undefined;
  }

  /** The ROM and iPXE. They give up for good until they have a menu, which retries by itself. */
  async runFirmware(): Promise<Menu> {
    await readByTftp(this.host, await this.lease('rom'), () => this.retries.tftp++);
    this.reached.set('loader', performance.now());
    const url = new URL(await this.lease('ipxe'));
    let hasMenu = false;
    const load = (): Promise<Menu> =>
      withHttp(this.host, this.signal, async (http) => {
        const menu = parseMenu((await http.read(url)).toString(), url);
        hasMenu = true;
        await http.discard(menu.kernel);
        await http.discard(menu.initramfs);
        return menu;
      });
    const menu = await this.persist('http', load, () => hasMenu);
    this.reached.set('initramfs', performance.now());
    return menu;
  }

  private lease(client: 'rom' | 'ipxe' | 'initramfs'): Promise<string> {
    return this.room.dhcp.lease(this.host, client, () => this.retries.dhcp++);
  }

  /** Repeats `work` until it succeeds or the run's time is over. */
  private async persist<Result>(protocol: 'dhcp' | 'http', work: () => Promise<Result>, canRetry = () => true) {
    for (;;) {
      try {
        return await work();
      } catch (error) {
        if (this.signal.aborted || !canRetry()) throw error;
        this.log(`trying again: ${errorMessage(error)}`);
        this.retries[protocol] += 1;
        await delay(retryDelayMs, undefined, { signal: this.signal });
      }
    }
  }

  /** Like a node, it goes on if the report fails. */
  async report(menu: Menu, path: string): Promise<void> {
    const url = farmUrl(menu, path);
    if (url === undefined) return;
    await withHttp(this.host, this.signal, (http) => http.discard(url)).catch((error: unknown) =>
      this.log(`could not report ${path}: ${errorMessage(error)}`),
    );
  }

  private async isAlone(pack: URL): Promise<boolean> {
    const advice = await withHttp(this.host, this.signal, (http) => http.read(new URL(`${pack}.advice`)));
    return advice.toString() === 'skip\n';
  }

  /** Returns the name of the file. */
  async fetchPieceList(pack: URL): Promise<string> {
    const file = join(this.room.directory, `${this.host.address}.pieces`);
    writeFileSync(file, await withHttp(this.host, this.signal, (http) => http.read(new URL(`${pack}.pieces`))));
    return file;
  }

  async downloadPack(pack: URL, piecesFile: string): Promise<void> {
    const sha256 = await getPack(this.host, pack, piecesFile, (line) => this.log(line));
    if (sha256 !== this.room.pack?.sha256) throw new Error('farm-pack wrote a wrong pack');
    this.reached.set('pack', performance.now());
  }

  /** The link goes down before the processes end, so that other PCs get no FIN or RST. */
  private async switchOffDuringDownload(pack: URL): Promise<Outcome> {
    const piecesFile = await this.fetchPieceList(pack);
    const lastByte = receivedBytes(this.host) + (this.room.pack?.bytes ?? 0) / 3;
    let hasEnded = false;
    const download = Promise.allSettled([this.downloadPack(pack, piecesFile)]).then(([result]) => {
      hasEnded = true;
      return result;
    });
    while (!hasEnded && receivedBytes(this.host) < lastByte) await delay(pollIntervalMs);
    await this.room.network.setLinks([this.host], 'down');
    const failedByItself = hasEnded;
    killProcessesIn([this.host.namespace]);
    const result = await download;
    if (failedByItself && result.status === 'rejected') throw result.reason;
    this.log('switched off');
    return { kind: 'switched off', midDownload: result.status === 'rejected' };
  }

  log(line: string): void {
    this.room.log(`${this.host.address}: ${line}`);
  }
}
