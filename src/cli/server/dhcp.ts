// The command `farm dhcp why`: prints what the server answers a machine, and why.
import { join } from 'node:path';
import { Command, Option } from 'commander';
import { type Ipv4, mac } from '../../base/addresses.ts';
import type { BootPlan } from '../../boot/plan.ts';
import type { DiscoveringFirmware } from '../../dhcp/discover.ts';
import { copyLeases, leasesFile } from '../../dhcp/leases/lease-store.ts';
import { actionNow, nothingOrdered } from '../../farm/config/actions.ts';
import { loadFarm } from '../../farm/config/config.ts';
import { stateDirectory } from '../../farm/config/directory.ts';
import { identityText, type Node } from '../../farm/config/farm.ts';
import { indexFarm } from '../../farm/config/registry.ts';
import { type DhcpQuestion, type DhcpWhy, explainDhcp } from '../../farm/explain/explain-dhcp.ts';
import { Images } from '../../farm/images/images.ts';
import { readActions } from '../../farm/machines/action-store.ts';
import { LastCards } from '../../farm/machines/last-cards.ts';
import { readObserved } from '../../farm/machines/observatory.ts';
import { bootPlan, dhcpQuestions } from '../../farm/planning.ts';
import { clientIdArgument, farmDirectory, ipv4Argument, relayIdArgument, uuidArgument } from '../options.ts';
import { table } from '../text.ts';

const firmwares = ['bios', 'efi-x64', 'efi-ia32', 'efi-arm64', 'uboot-arm64', 'rpi'] as const satisfies readonly DiscoveringFirmware[];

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
  return new Command('dhcp').description('what the DHCP service answers').addCommand(
    new Command('why')
      .description('which rule gives a machine which address, options and boot file')
      .argument('<mac>', 'its MAC address')
      .option('--uuid <guid>', 'the GUID that it sends (option 97)', uuidArgument)
      .option('--client-id <id>', 'the client id that it sends (option 61), in hex or as text:NAME', clientIdArgument)
      .option('--relay <address>', 'the relay through which it asks', ipv4Argument)
      .option('--circuit <id>', 'the circuit id that the relay adds (82.1), as text or hex:...', relayIdArgument)
      .option('--remote <id>', 'the remote id that the relay adds (82.2)', relayIdArgument)
      .addOption(new Option('--arch <firmware>', 'what it boots with this firmware (default: every kind)').choices(firmwares))
      .option('--json', 'for programs')
      .action((text: string, options: WhyOptions, command: Command) => {
        const why = explain(farmDirectory(command), text, options);
        if (options.json === true) console.log(JSON.stringify(why, undefined, 2));
        else process.stdout.write(whyText(why));
        process.exitCode = why.verdict === 'silence' ? 1 : 0;
      }),
  );
}

function explain(directory: string, text: string, { uuid, clientId, relay, circuit, remote, arch }: WhyOptions): DhcpWhy {
  const farm = loadFarm(directory);
  const images = new Images(directory, []);
  const actions = readActions(directory);
  const cards = new LastCards(readObserved(directory).machines);
  const cardInUse = (node: Node) => cards.inUse(node);
  const question: DhcpQuestion = {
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
      cardInUse,
      kernelArgs: [],
      ordered: (node) => actionNow(actions.get(identityText(node)) ?? nothingOrdered, Date.now()),
      packedRoot: ({ name, version }) => images.packedRoot(`${name}/${version}`),
    });
  const leases = copyLeases(join(stateDirectory(directory), leasesFile), Date.now());
  const registry = indexFarm(farm);
  // The running server alone knows if registering is still open; its log says when that ended.
  const questions = dhcpQuestions({ published: { ...registry, farm } }, plan, () => ({ reason: 'registering', detail: '' }), cardInUse);
  return explainDhcp({ farm, registry, questions, plan, leases }, question);
}

function whyText({ verdict, node, steps, options, boot }: DhcpWhy): string {
  const heads: Record<DhcpWhy['verdict'], string> = {
    node: `It is ${node}.`,
    lease: 'It is no node; it gets an address for a time.',
    register: 'It is no node; farm serve makes it one when it boots from the network.',
    silence: node === undefined ? 'It is no node, and gets no answer.' : `It is ${node}, and gets no answer there.`,
  };
  const rows = [
    ...steps.map(({ about, says }) => [about, says]),
    ...options.map(({ name, value, from, always, missing, notForUefi }) => {
      const sent = always ? ', even if not asked for' : '';
      const note = missing !== undefined ? `, not sent: ${missing}` : notForUefi === undefined ? sent : `${sent}, not sent to UEFI firmware: ${notForUefi}`;
      return ['option', `${name} ${value}, ${from}${note}`];
    }),
    ...boot.map(({ client, file, how }) => ['boot', `${client}: ${file === undefined ? how : `${file} ${how}`}`]),
  ];
  return `${heads[verdict]}\n${table(rows.map(([about = '', says = '']) => [`  ${about}`, says]))}`;
}
