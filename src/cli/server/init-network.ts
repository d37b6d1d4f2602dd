// The part of `farm init` that looks at the nodes' network, and offers proxy DHCP beside another DHCP server.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { configFile } from '../../config/directory.ts';
import { editConfig } from '../../config/edit/edit-config.ts';
import { setsDhcp, withDhcp } from '../../config/edit/init-dhcp.ts';
import { assignedAddresses, initSwitches, type LocalInterface, withoutSwitch } from '../../config/edit/init-farm.ts';
import type { Farm, Network } from '../../config/farm.ts';
import { isOnForeignNetwork, leaseWarning } from '../../doctor/network/address-advice.ts';
import { dhcpFindings } from '../../doctor/other-dhcp/findings.ts';
import type { DhcpProbe } from '../../doctor/other-dhcp/offers.ts';
import { probeDhcp } from '../../doctor/other-dhcp/probe.ts';
import { isWireless, localNics } from '../../host/local-nics.ts';
import type { DhcpMode } from '../../protocols/dhcp/callbacks.ts';
import { printWarnings } from '../print-warnings.ts';
import { promptYesNo } from '../prompt.ts';

export interface NetworkChoice {
  readonly farm: Farm;
  /** True if starting the server would, or might, add a second DHCP server that nobody has asked for. */
  readonly wouldCompete: boolean;
}

/** Applies `--dhcp` to the farm of an earlier run, unless its farm.yaml has a mode already. */
export async function withModeOption(farm: Farm, mode: DhcpMode | undefined): Promise<Farm> {
  const [network] = farm.networks;
  return mode === undefined || network === undefined || hasMode(farm, network) ? farm : setMode(farm, network, mode);
}

function hasMode({ directory }: Farm, { name, dhcp }: Network): boolean {
  return dhcp !== 'full' || setsDhcp(readFileSync(join(directory, configFile), 'utf8'), name);
}

/** Sends a probe only if `interactive`, and only if farm.yaml does not say who gives out the addresses. */
export async function chooseDhcp(farm: Farm, interactive: boolean): Promise<NetworkChoice> {
  const [network] = farm.networks;
  const nic = network && localNics(network.link.interface).find(({ name }) => name === network.link.interface);
  if (network === undefined || nic === undefined) return { farm, wouldCompete: false };
  const choice = await choose(farm, network, nic, interactive);
  const lease = leaseWarning(network, nic);
  if (lease !== undefined) printWarnings([lease]);
  if (isWireless(nic.name))
    printWarnings([
      {
        message: `${nic.name} is a Wi-Fi interface: the nodes' files will be slow, and some access points drop boot requests`,
        hint: `PCs boot only by cable; if you can, connect this server by cable too, and correct \`interface\` and \`address\` in ${configFile}`,
      },
    ]);
  return choice;
}

async function choose(farm: Farm, network: Network, nic: LocalInterface, interactive: boolean): Promise<NetworkChoice> {
  if (hasMode(farm, network)) return { farm, wouldCompete: false };
  const isForeign = isOnForeignNetwork(nic);
  const edit = `write \`dhcp: proxy\` in network ${network.name} of ${configFile}`;
  if (!interactive) {
    if (isForeign)
      printWarnings([
        {
          message: `${nic.name} is on a network that probably has a DHCP server, and farm would be a second one`,
          hint: `to leave the addresses to that server, create the farm with --dhcp proxy, or ${edit}`,
        },
      ]);
    return { farm, wouldCompete: nic.hasDefaultRoute };
  }
  if (!isForeign && assignedAddresses(nic).length === 0) return { farm, wouldCompete: false };
  console.log(`looking for a DHCP server on ${nic.name} ...`);
  const probe = await probeDhcp({
    nic: nic.name,
    server: network.server,
    nodes: [],
    isServedByFarm: false,
    expectsServer: isForeign,
    endsAtFirstServer: true,
  });
  const offer = probe.kind === 'heard' ? probe.offers.find(({ address }) => address !== undefined) : undefined;
  if (offer === undefined) {
    const result = probe.kind === 'heard' ? 'No DHCP server answered' : `farm could not look (${probe.why})`;
    const doubt = `, but ${nic.name} seems to lead to a router, which may answer only machines that it knows. If so, ${edit}`;
    console.log(`${result}${isForeign ? doubt : ''}.`);
    return { farm, wouldCompete: isForeign };
  }
  if (nic.addresses.some(({ address }) => address === offer.server)) {
    warnOfOffers(farm, network, probe, nic);
    return { farm, wouldCompete: true };
  }
  console.log(
    `The DHCP server ${offer.server} gives out the addresses on ${nic.name}, and a second one would disturb that network.`,
  );
  if (await promptYesNo('Leave the addresses to it, and only boot the PCs (proxy DHCP)?', process.stdout)) {
    const changed = await setMode(farm, network, 'proxy');
    warnOfOffers(changed, changed.networks[0] ?? network, probe, nic);
    return { farm: changed, wouldCompete: false };
  }
  console.log(`The server is not started, since it would compete with ${offer.server}.`);
  return { farm, wouldCompete: true };
}

async function setMode({ directory }: Farm, { name }: Network, mode: DhcpMode): Promise<Farm> {
  const excluded = initSwitches().filter(({ needsFullDhcp }) => needsFullDhcp === true && mode !== 'full');
  const { farm, before } = await editConfig(directory, (text) =>
    withDhcp(excluded.reduce(withoutSwitch, text), name, mode),
  );
  for (const { key } of excluded)
    if (new RegExp(`^ *${key}: true`, 'm').test(before))
      console.log(`\`${key}\` is left out, since the router of that network does the same.`);
  return farm;
}

function warnOfOffers({ httpPort }: Farm, network: Network, probe: DhcpProbe, nic: LocalInterface): void {
  printWarnings(dhcpFindings({ ...network, httpPort }, probe, nic).filter(({ state }) => state !== 'ok'));
}
