// A server with the feature on a virtual clock, and PCs that send it what the initramfs, trial-watch and the agent do.

import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { onTestFinished, vi } from 'vitest';
import type { Ipv4 } from '../../../src/base/addresses.ts';
import { hmac } from '../../../src/base/secrets.ts';
import { scriptTemplate } from '../../../src/cli/package.ts';
import type { AgentReport } from '../../../src/cluster/messages/server/report.ts';
import { nonceHeader, signatureHeader, signReport } from '../../../src/cluster/messages/server/signature.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import type { Node } from '../../../src/config/farm.ts';
import { server } from '../../../src/features/fallback/server.ts';
import type { InitramfsFacts } from '../../../src/image/manifest.ts';
import { keyOfNode } from '../../../src/overlays/values.ts';
import { Wiring, type WiringOptions } from '../../../src/server/wiring.ts';
import { idleReport } from '../../cluster/reports.ts';
import { makeImage } from '../../support/made-image.ts';
import { openUnlessStated } from '../../support/open-farm.ts';
import { temporaryDirectory } from '../../vfs/fixtures.ts';

export class TrialFarm {
  readonly directory = temporaryDirectory();
  now = Date.UTC(2026, 0, 1);
  /** The addresses whose downloads wait in the queue. */
  waiting: readonly Ipv4[] = [];
  wiring: Wiring;
  private versions = 0;
  private suspendedMs = 0;

  constructor(settings = '') {
    initFarm(this.directory, { name: 'lab', interface: 'eth1', address: '10.11.0.1/24' }, []);
    this.configure(settings);
    this.wiring = this.open();
    onTestFinished(() => this.close());
  }

  configure(settings: string, image = 'small', name = 'n1'): void {
    const lines = [
      'name: lab',
      'networks: { main: { interface: eth1, address: 10.11.0.1/24 } }',
      `profiles: { default: { image: ${image} } }`,
      `nodes: { ${name}: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.10 } }`,
    ];
    writeFileSync(join(this.directory, 'farm.yaml'), openUnlessStated(`${[...lines, settings].join('\n')}\n`));
  }

  /** Makes a new current version, and returns its full name. */
  async build(initramfs: Partial<InitramfsFacts> = {}, name = 'small'): Promise<string> {
    const files = { 'etc/issue': `version ${++this.versions}` };
    const abilities = { opensTunnel: true, ...initramfs };
    return `${name}/${await makeImage(join(this.directory, 'images'), { name, files, initramfs: abilities })}`;
  }

  /** Lets time pass while the server runs. */
  pass(seconds: number): void {
    for (let left = seconds; left > 0; left -= 5) {
      this.now += Math.min(left, 5) * 1000;
      vi.advanceTimersByTime(1000);
    }
  }

  /** Lets time pass in which the server's steady clock stands still. */
  suspend(seconds: number): void {
    this.now += seconds * 1000;
    this.suspendedMs += seconds * 1000;
  }

  async restart(awaySeconds = 1): Promise<void> {
    await this.close();
    this.now += awaySeconds * 1000;
    this.wiring = this.open();
  }

  problems(): readonly string[] {
    return (this.wiring.features[0]?.describe?.(this.wiring.state.bootTracker.status()).problems ?? [])
      .filter(({ check }) => check === 'fallback')
      .map(({ reason, hint }) => `${reason}\n${hint}`);
  }

  private open(): Wiring {
    vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
    const wiring = new Wiring({
      directory: this.directory,
      only: ['dhcp', 'tftp', 'http'],
      features: [
        {
          open: (context) =>
            server.open?.({
              ...context,
              waitingClients: () => this.waiting,
            }) ?? {},
        },
      ],
      builtinOverlays: [],
      programFiles: [],
      kernelArgs: [],
      guards: [],
      options: {},
      scriptTemplate: scriptTemplate(),
      openPage: () => ({ close() {}, has: () => false }) as unknown as ReturnType<WiringOptions['openPage']>,
      log: () => {},
      clock: { now: () => this.now, steady: { now: () => this.now - this.suspendedMs } },
    });
    void wiring.features[0]?.start?.();
    return wiring;
  }

  private async close(): Promise<void> {
    vi.useRealTimers();
    this.wiring.stopWatching();
    await this.wiring.close();
  }
}

/** One boot of n1. */
export class Boot {
  private readonly farm: TrialFarm;
  private readonly key = randomBytes(32).toString('hex');
  private readonly id = randomBytes(4).toString('hex');
  private readonly startedAt: number;
  private calls = 0;
  menu = '';
  version = '';
  /** The time that has passed for the PC, but on no clock of the server. */
  unseenSeconds = 0;

  private constructor(farm: TrialFarm) {
    this.farm = farm;
    this.startedAt = farm.now;
  }

  /** The PC asks for an address, and loads its menu and kernel. */
  static async load(farm: TrialFarm): Promise<Boot> {
    const boot = new Boot(farm);
    const { bootTracker } = farm.wiring.state;
    bootTracker.sessions.begin(boot.node);
    bootTracker.reached(boot.node.address, 'dhcp', 'PXE ROM');
    boot.menu = await boot.request(`/boot/${boot.node.name}.ipxe`);
    boot.version = /farm\.root=[\d.]+:\/([\w/-]+)/.exec(boot.menu)?.[1] ?? '';
    await boot.request(`/images/${boot.version}/initramfs`);
    return boot;
  }

  /** The PC goes on until its root's init starts. */
  static async start(farm: TrialFarm): Promise<Boot> {
    const boot = await Boot.load(farm);
    boot.registerKey();
    await boot.signed('/stage', 'root', `mounted: 10.11.0.1:/${boot.version}`);
    if (boot.isTrial) await boot.call('root');
    return boot;
  }

  get node(): Node {
    const [node] = this.farm.wiring.state.live.published.farm.nodes;
    if (node === undefined) throw new Error('the farm has no node');
    return node;
  }

  get isTrial(): boolean {
    return this.menu.includes('farm.trial=');
  }

  registerKey(): void {
    this.farm.wiring.state.bootTracker.registeredKey(this.node, this.key);
  }

  /** Returns the server's order. */
  call(state: string, text = '', key = this.key): Promise<string> {
    return this.signed('/trial', `trial-${state}`, `${this.version} ${this.id} ${text}`, key);
  }

  /** Calls every ten seconds for this long, or until the order is not `wait`. Returns the last order. */
  async keepCalling(seconds: number, state = 'root', report?: Partial<AgentReport>): Promise<string> {
    let order = 'wait';
    for (let passed = 0; passed < seconds && order === 'wait'; passed += 10) {
      this.farm.pass(10);
      if (report !== undefined) await this.report(report);
      order = await this.call(state);
    }
    return order;
  }

  signed(path: string, stage: string, detail: string, key = this.key): Promise<string> {
    const uptime = String(this.uptime + ++this.calls / 1000);
    const signature = hmac(key, `${uptime}&${stage}&${detail}`).toString('hex');
    return this.request(`${path}?${new URLSearchParams({ stage, detail, uptime, signature })}`);
  }

  async report(fields: Partial<AgentReport> = {}, isSigned = true): Promise<void> {
    const { live, bootTracker } = this.farm.wiring.state;
    const report = { ...idleReport, incarnation: 9, image: this.version, uptime: this.uptime, ...fields };
    const body = Buffer.from(JSON.stringify(report));
    const nonce = bootTracker.sessions.nonce(this.node);
    const signature = signReport(keyOfNode(live.key, live.published.farm, this.node), nonce, body);
    await this.request('/agent/report', body, isSigned ? { [nonceHeader]: nonce, [signatureHeader]: signature } : {});
  }

  private get uptime(): number {
    return (this.farm.now - this.startedAt) / 1000 + this.unseenSeconds;
  }

  private async request(target: string, body?: Buffer, headers = {}): Promise<string> {
    const { pathname: path, searchParams: query } = new URL(target, 'http://farm');
    const method = body === undefined ? 'GET' : 'POST';
    const client = this.node.address;
    const answer = await this.farm.wiring.context.routes({
      method,
      path,
      query,
      client,
      headers,
      body,
      isEncrypted: false,
    });
    return answer?.kind === 'text' ? answer.text.trim() : `${answer?.kind}`;
  }
}
