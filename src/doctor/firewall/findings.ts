// Tells `farm doctor` what this server's firewall keeps from the farm's services, and how to let it in. Pure.

import type { Farm } from '../../config/farm.ts';
import { trustOf } from '../../config/trust.ts';
import type { Finding } from '../finding.ts';
import { type Editor, editorOf } from './editors.ts';
import { type NeededPacket, neededPackets, packetOf } from './needed-packets.ts';
import { outgoingFindings } from './outgoing.ts';
import type { FilterTable } from './tables.ts';
import { type Block, findBlock } from './verdict.ts';

const check = 'firewall';

type Blocked = NeededPacket & Block;

/** `uplinks` are the interfaces with a default route. */
export function firewallFindings(
  farm: Farm,
  tables: readonly FilterTable[],
  uplinks: readonly string[],
): readonly Finding[] {
  const packets = farm.networks.flatMap((network) => neededPackets(farm, network));
  const findings = tables.flatMap((table) =>
    table.inputs.flatMap((input): readonly Finding[] => {
      const blocked = packets.flatMap((packet) => {
        const block = findBlock(table, input, packet);
        return block === undefined ? [] : { ...packet, ...block };
      });
      return blocked.length === 0 ? [] : [findingOf(farm, editorOf(table, input.chain), blocked, uplinks)];
    }),
  );
  findings.push(...tables.flatMap((table) => outgoingFindings(farm, table)));
  return findings.length > 0 ? findings : [{ check, state: 'ok', message: 'no rule was found that blocks the nodes' }];
}

/** Returns the input chains that keep nodes from a TCP port which no rule names. */
export function closedChains(farm: Farm, tables: readonly FilterTable[] = []): readonly string[] {
  const packets = farm.networks.map((network) => packetOf(farm, network, { protocol: 'tcp', port: 0 }));
  return tables.flatMap((table) =>
    table.inputs.flatMap((input) => (packets.some((packet) => findBlock(table, input, packet)) ? input.chain : [])),
  );
}

function findingOf(farm: Farm, editor: Editor, blocked: readonly Blocked[], uplinks: readonly string[]): Finding {
  const tunnel = trustOf(farm).tunnel(farm);
  const parts = unique(blocked.map(({ nic }) => nic)).map((nic) => {
    if (nic === tunnel?.nic)
      return { what: 'the traffic through the tunnels', commands: editor.allowAll(tunnel.nicPrefix) };
    const packets = blocked.filter((packet) => packet.nic === nic);
    return openingOf(editor, nic, packets, isDedicated(farm, nic, uplinks));
  });
  const verb = blocked.some(({ isCertain }) => isCertain) ? 'blocks' : 'may block';
  const commands = unique(parts.flatMap((part) => part.commands)).join('; ');
  return {
    check,
    state: blocked.some(({ isCertain, isForBoot }) => isCertain && isForBoot) ? 'bad' : 'warn',
    message: `${editor.name} ${verb} ${parts.map(({ what }) => what).join(', and ')}`,
    hint: editor.isPersistent ? commands : `run at every boot: ${commands}`,
  };
}

function openingOf(editor: Editor, nic: string, packets: readonly Blocked[], isDedicated: boolean) {
  const requests = packets.filter(({ isReply }) => !isReply);
  const hasReplies = requests.length < packets.length;
  const names = unique(requests.map(({ port, protocol }) => `${port}/${protocol}`)).join(' ');
  const what = [...(names === '' ? [] : [names]), ...(hasReplies ? ["the replies to TFTP's data"] : [])].join(' and ');
  const groups = new Map<string, Blocked[]>();
  // firewalld may put the nodes' subnet into another zone than the NIC, which has the PCs without an address.
  for (const packet of requests) {
    const key = `${packet.protocol} ${editor.zoneOf?.(packet.path)}`;
    groups.getOrInsert(key, []).push(packet);
  }
  const commands = [...groups.values()].flatMap((group) => {
    const [first] = group;
    const ports = unique(group.map(({ port }) => port));
    return first === undefined
      ? []
      : editor.allow({ nic, isDedicated, zone: editor.zoneOf?.(first.path), protocol: first.protocol, ports });
  });
  return { what: `${what} on ${nic}`, commands: [...commands, ...(hasReplies ? editor.allowReplies(nic) : [])] };
}

/** A NIC is the farm's alone if the server reaches the world by another, and no other DHCP server or router is on it. */
function isDedicated({ networks }: Farm, nic: string, uplinks: readonly string[]): boolean {
  if (uplinks.length === 0 || uplinks.includes(nic)) return false;
  return networks
    .filter(({ link }) => link.interface === nic)
    .every(
      ({ link, dhcp, router, server }) => link.kind === 'direct' && dhcp === 'full' && (router ?? server) === server,
    );
}

function unique<T>(values: readonly T[]): readonly T[] {
  return [...new Set(values)];
}
