// The router of `farm lab up --router`: an unmodified dnsmasq(8) in a network namespace of its own, plugged into the
// lab's bridge. Like the router of a home or a school, it leases addresses from a pool to whoever asks, answers DNS,
// and knows nothing of the farm. It has no uplink, so no packet leaves the lab.

import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, rmSync, writeFileSync } from 'node:fs';
import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { run } from '../base/processes.ts';
import { routerLeases, routerLog, routerNamespace } from './lab-files.ts';
import type { LabNetwork } from './lab-plan.ts';
import { lineSplitter } from './line-splitter.ts';
import { fixedMac } from './network.ts';
import type { RouterPlan } from './router-plan.ts';

/** The router's own NIC, and the other end of its cable in the lab's bridge. */
const routerNic = 'lan';
const bridgePort = 'labtap-router';

/** dnsmasq logs this after it has bound all its sockets. */
const readyLine = /dnsmasq-dhcp: DHCP, IP range/;

export class LabRouter {
  private readonly plan: RouterPlan;
  private readonly network: LabNetwork;
  private readonly directory: string;
  private readonly log: Log;
  private dnsmasq: ChildProcess | undefined;

  /** `directory` receives the router's log, its leases, and the file that keeps its namespace. */
  constructor(plan: RouterPlan, network: LabNetwork, directory: string, log: Log) {
    this.plan = plan;
    this.network = network;
    this.directory = directory;
    this.log = log;
  }

  /** Connects the router to the bridge, makes it the server's default route, and starts dnsmasq. */
  async start(): Promise<void> {
    const { address } = this.plan;
    const namespace = routerNamespace(this.directory);
    writeFileSync(namespace, '');
    writeFileSync(routerLog(this.directory), '');
    await run('unshare', [`--net=${namespace}`, 'true']);
    const peer = ['name', routerNic, 'address', fixedMac(address), 'netns', namespace];
    await run('ip', ['link', 'add', bridgePort, 'type', 'veth', 'peer', ...peer]);
    await run('ip', ['link', 'set', bridgePort, 'master', this.network.interface, 'up']);
    const inRouter = [
      'link set lo up',
      `address add ${address}/${this.network.address.prefix} broadcast + dev ${routerNic}`,
      `link set ${routerNic} up`,
    ];
    await run('nsenter', [`--net=${namespace}`, 'ip', '-batch', '-'], { input: inRouter.join('\n') });
    await run('ip', ['route', 'add', 'default', 'via', address]);
    await this.startDnsmasq(this.plan.options);
  }

  /** Starts dnsmasq again with these further options. Like most routers after a power cut, it has lost its leases. */
  async restart(options: readonly string[]): Promise<void> {
    const running = this.dnsmasq;
    this.dnsmasq = undefined;
    if (running?.kill() === true) await once(running, 'close');
    rmSync(routerLeases(this.directory), { force: true });
    await this.startDnsmasq(options);
  }

  private startDnsmasq(options: readonly string[]): Promise<void> {
    const { address, pool, leaseSeconds } = this.plan;
    const args = [
      // In the foreground, dnsmasq logs to stderr and keeps its user, which a user namespace could not change.
      '--no-daemon',
      '--log-facility=-',
      '--conf-file=/dev/null',
      '--no-resolv',
      '--no-hosts',
      `--interface=${routerNic}`,
      `--dhcp-range=${pool.first},${pool.last},${leaseSeconds}`,
      `--dhcp-leasefile=${routerLeases(this.directory)}`,
      '--dhcp-authoritative',
      '--domain=lan',
      '--local=/lan/',
      `--host-record=router.lan,${address}`,
      ...options,
    ];
    const namespace = routerNamespace(this.directory);
    const child = spawn('nsenter', [`--net=${namespace}`, 'dnsmasq', ...args], { stdio: ['ignore', 'ignore', 'pipe'] });
    this.dnsmasq = child;
    return new Promise((resolve, reject) => {
      let lastLine = '';
      const onLine = (line: string): void => {
        appendFileSync(routerLog(this.directory), `${line}\n`);
        lastLine = line;
        if (readyLine.test(line.replace(/\[\d+\]/, ''))) resolve();
      };
      child.stderr.on('data', lineSplitter(onLine));
      child.on('error', reject);
      child.on('close', () => {
        if (this.dnsmasq !== child) return;
        this.dnsmasq = undefined;
        this.log('error', 'lab.failed', { reason: `the router has ended: ${lastLine}` });
        reject(
          new FarmError('lab.router', `the router did not start: ${lastLine}`, `its log: ${routerLog(this.directory)}`),
        );
      });
    });
  }
}
