// A sealed farm behind a firewall, for comparing what `farm doctor` says with what a node gets.
import { expect } from 'vitest';
import { run } from '../../../src/base/processes.ts';
import { tunnelAddress } from '../../../src/cluster/tunnel.ts';
import type { FindingJson } from '../../../src/doctor/finding.ts';
import { command } from '../../support/farm-under-test.ts';
import { type Machine, SealedFarm, serverAddress } from '../features/sealed/sealed-farm.ts';

const mac = '52:54:00:00:00:01';
const address = '10.11.0.11';

export class FirewalledFarm extends SealedFarm {
  private node: Machine | undefined;

  async start(): Promise<void> {
    await this.create(`sealed: true\nnodes: { n1: { mac: "${mac}", ip: ${address}, id: 1 } }`);
    await this.serve();
    this.node = this.plugIn(mac, address);
    expect(await this.node.boot()).toBe('registered');
  }

  async sh(script: string): Promise<string> {
    return (await run('ip', ['netns', 'exec', this.space, 'sh', '-ec', script])).toString();
  }

  async expectOpen(): Promise<void> {
    expect(await this.findings()).toMatchObject([{ state: 'ok' }]);
    await this.node?.askForAddress();
    expect((await this.node?.nfs().mount('/'))?.status).toBe(0);
  }

  /** Follows the hints of doctor with `sh`: first those for the NIC, then that for the tunnels. */
  async expectHintsToOpen(firewall: string, sh: (script: string) => Promise<unknown>): Promise<void> {
    const closed = await this.commandsFor(new RegExp(`^${firewall} blocks 67/udp .*80/tcp 51900/udp.* on eth1, and`));
    await this.expectUnreachable(serverAddress);
    await sh(closed.filter((each) => !each.includes('farm-')).join('; '));
    const rest = await this.commandsFor(new RegExp(`^${firewall} blocks the traffic through the tunnels$`));
    // firewalld has opened HTTP for a whole zone, which also has the tunnels.
    if (firewall !== 'firewalld') await this.expectUnreachable(tunnelAddress);
    await this.expectUnreachable(`${tunnelAddress}:2049`);
    await sh(rest.join('; '));
    await this.expectOpen();
  }

  private async expectUnreachable(server: string): Promise<void> {
    await expect(this.node?.curl(`${server}/healthz`, '--connect-timeout', '1')).rejects.toThrow(/\((?:7|28)\)/);
  }

  private async commandsFor(problem: RegExp): Promise<readonly string[]> {
    const findings = await this.findings();
    expect(findings).toMatchObject([{ state: 'bad', says: expect.stringMatching(problem) }]);
    return findings[0]?.remedy?.replace('run at every boot: ', '').split('; ') ?? [];
  }

  private async findings(): Promise<readonly FindingJson[]> {
    const all: readonly FindingJson[] = JSON.parse(
      await this.sh(`${command} -C ${this.directory} doctor --json || true`),
    );
    return all.filter(({ check }) => check === 'firewall');
  }
}
