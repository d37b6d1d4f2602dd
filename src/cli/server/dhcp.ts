// farm dhcp why: explains the server's DHCP reply to a machine.

import { join } from 'node:path';
import { Command, Option } from 'commander';
import { type Ipv4, mac } from '../../base/addresses.ts';
import type { BootPlan } from '../../boot/plan.ts';
import { actionNow, noRequestedActions } from '../../config/actions.ts';
import { loadFarm } from '../../config/config.ts';
import { stateDirectory } from '../../config/directory.ts';
import { identityText, type Node } from '../../config/farm.ts';
import { indexFarm } from '../../config/registry.ts';
import { type DhcpExplanation, type DhcpQuery, explainDhcp } from '../../doctor/explain-dhcp.ts';
import { Images } from '../../image-store/images.ts';
import { readActions } from '../../nodes/machines/action-store.ts';
import { readObserved } from '../../nodes/machines/boot-state-store.ts';
import { LastNics } from '../../nodes/machines/last-nics.ts';
import type { NextBoot } from '../../nodes/machines/status-response.ts';
import { bootPlan, createDhcpCallbacks } from '../../nodes/planning.ts';
import type { DiscoveringFirmware } from '../../protocols/dhcp/discover.ts';
import { copyLeases, leasesFile } from '../../protocols/dhcp/leases/lease-store.ts';
import { fetchServedStatus } from '../farm-status.ts';
import { clientIdArgument, relayIdArgument, uuidArgument } from '../identifier-arguments.ts';
import { farmDirectory, ipv4Argument } from '../options.ts';
import { report } from '../report.ts';
import { table } from '../text.ts';

const firmwares = [
  'bios',
  'efi-x64',
  'efi-ia32',
  'efi-arm64',
  'uboot-arm64',
  'rpi',
] as const satisfies readonly DiscoveringFirmware[];

interface WhyOptions {
  readonly uuid?: string;
  readonly clientId?: Buffer;
  readonly relay?: Ipv4;
  readonly circuit?: Buffer;
  readonly remote?: Buffer;
  readonly arch?: DiscoveringFirmware;
  readonly json?: boolean;
}

export function dhcpCommand(): Command {
  return new Command('dhcp').description('inspect the DHCP service').addCommand(
    new Command('why')
      .description('show the address, options and boot file a machine gets, and why')
      .argument('<mac>', 'MAC address')
      .option('--uuid <guid>', 'client GUID (option 97)', uuidArgument)
      .option('--client-id <id>', 'client ID (option 61), in hex or as text:NAME', clientIdArgument)
      .option('--relay <address>', 'address of the relay agent', ipv4Argument)
      .option('--circuit <id>', 'relay circuit ID (option 82.1), as text or hex:...', relayIdArgument)
      .option('--remote <id>', 'relay remote ID (option 82.2)', relayIdArgument)
      .addOption(
        new Option('--arch <firmware>', 'show the boot file for this firmware only (default: all)').choices(firmwares),
      )
      .option('--json', 'output as JSON')
      .action(async (text: string, options: WhyOptions, command: Command) => {
        const directory = farmDirectory(command);
        const nextBoots = await fetchNextBoots(directory);
        const explained = explain(directory, text, options, nextBoots);
        const why = { ...explained, nextBoot: nextBoots.get(explained.node ?? '') };
        report(options, why, whyText);
        process.exitCode = why.verdict === 'silence' ? 1 : 0;
      }),
  );
}

/** Only a running server knows the roll-outs, trials and hours as they stand. */
async function fetchNextBoots(directory: string): Promise<ReadonlyMap<string, NextBoot | undefined>> {
  const status = await fetchServedStatus(directory);
  return new Map(status?.nodes.map(({ name, nextBoot }) => [name, nextBoot]));
}

function explain(
  directory: string,
  text: string,
  { uuid, clientId, relay, circuit, remote, arch }: WhyOptions,
  nextBoots: ReadonlyMap<string, NextBoot | undefined>,
): DhcpExplanation {
  const farm = loadFarm(directory);
  const images = new Images(directory, []);
  const actions = readActions(directory);
  const nics = new LastNics(readObserved(directory).machines);
  const nicInUse = (node: Node) => nics.inUse(node);
  const request: DhcpQuery = {
    mac: mac(text),
    uuid,
    clientId,
    relay,
    circuitId: circuit,
    remoteId: remote,
    firmware: arch,
  };
  const plan = (node: Node): BootPlan | undefined =>
    bootPlan(farm, node, {
      images,
      version: ({ name }) => nextBoots.get(name)?.version,
      nicInUse,
      kernelArgs: [],
      ordered: (node) => actionNow(actions.get(identityText(node)) ?? noRequestedActions, Date.now()),
      imageArgs: ({ name, version }, root) => images.kernelArgs(`${name}/${version}`, root),
      packedRoot: ({ name, version }) => images.packedRoot(`${name}/${version}`),
    });
  const leases = copyLeases(join(stateDirectory(directory), leasesFile), Date.now());
  const registry = indexFarm(farm);
  // Only the running server knows whether registration is still open, so assume it is.
  const callbacks = createDhcpCallbacks(
    { published: { ...registry, farm } },
    plan,
    () => ({ reason: 'registering', detail: '' }),
    nicInUse,
  );
  return explainDhcp({ farm, registry, callbacks, plan, leases }, request);
}

function whyText({
  verdict,
  node,
  steps,
  options,
  boot,
  nextBoot,
}: DhcpExplanation & { readonly nextBoot: NextBoot | undefined }): string {
  const heads: Record<DhcpExplanation['verdict'], string> = {
    node: `It is ${node}.`,
    lease: 'It is not a node; it gets a dynamic lease.',
    register: 'It is not a node; farm serve registers it when it boots from the network.',
    silence: node === undefined ? 'It is not a node, and gets no answer.' : `It is ${node}, and gets no answer there.`,
  };
  const rows = [
    ...steps.map(({ about, says: message }) => [about, message]),
    ...options.map(({ name, value, from, always, missing, notForUefi }) => {
      const sent = always ? ', even if not asked for' : '';
      const note =
        missing !== undefined
          ? `, not sent: ${missing}`
          : notForUefi === undefined
            ? sent
            : `${sent}, not sent to UEFI firmware: ${notForUefi}`;
      return ['option', `${name} ${value}, ${from}${note}`];
    }),
    ...boot.map(({ client, file, how }) => ['boot', `${client}: ${file === undefined ? how : `${file} ${how}`}`]),
    ...(nextBoot?.why ?? []).map((clause) => ['next boot', clause]),
  ];
  return `${heads[verdict]}\n${table(rows.map(([about = '', message = '']) => [`  ${about}`, message]))}`;
}
