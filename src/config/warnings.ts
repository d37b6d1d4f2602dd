// Warns about valid farm.yaml values with surprising effects.

import { FarmError } from '../base/errors.ts';
import { type BootPlan, isIpxeSyntax, kernelCommandLine } from '../boot/plan.ts';
import { addressWarnings } from './addresses/collisions.ts';
import { staleAddressWarnings } from './addresses/stale-addresses.ts';
import { assumptionWarnings } from './assumptions.ts';
import { diskNameWarnings } from './devices/disk-names.ts';
import type { ConfigWarning, Farm, Node } from './farm.ts';
import { emptyRoomWarnings } from './rooms.ts';

/** The selector for all nodes. */
export const everyNode = 'all';

/** Returns why a new node cannot use this name, or undefined. An existing node may have it all the same. */
export function ambiguousName(name: string): string | undefined {
  return name.toLowerCase() === everyNode
    ? `${name} is the word for all nodes in every command: choose another name`
    : undefined;
}

export function configWarnings(farm: Farm): readonly ConfigWarning[] {
  return [
    ...(farm.undecided === undefined ? [] : [farm.undecided]),
    ...nameWarnings(farm),
    ...commandLineWarnings(farm),
    ...ipxeWarnings(farm),
    ...ignoredArgumentWarnings(farm),
    ...addressWarnings(farm),
    ...staleAddressWarnings(farm),
    ...diskNameWarnings(farm),
    ...emptyRoomWarnings(farm),
    ...assumptionWarnings(farm),
  ];
}

/** Arguments for other initramfs images, each with farm's way. */
const ignoredArguments: readonly (readonly [RegExp, string])[] = [
  [/^(ip|bond|vlan|team|bridge|ifname|bootdev)=/, 'describe the network with `interfaces` (farm docs nodes/networks)'],
  [/^(net\.ifnames|biosdevname)=1$/, 'NICs keep the names ethN, and have their stable names as altnames'],
  [/^(root|nfsroot|rootflags|rootfstype)=/, 'choose the root with `image` and `root`'],
  [/^init=|^(rd\.)?break\b|^rd\.shell\b/, 'for a shell, use: farm boot NODE shell'],
  [/^(rd\.driver\.|rd)blacklist=/, 'write modprobe.blacklist= instead'],
];

function ignoredArgumentWarnings({ nodes }: Pick<Farm, 'nodes'>): readonly ConfigWarning[] {
  const withArguments = nodes.filter(({ profile }) => profile.kernelArgs.length > 0);
  return ignoredArguments.flatMap(([pattern, hint]) => {
    const ignoredOf = ({ profile }: Node) => profile.kernelArgs.find((arg) => pattern.test(arg));
    const node = withArguments.find(ignoredOf);
    if (node === undefined) return [];
    return [{ message: `kernel_args of node ${node.name}: farm's initramfs ignores ${ignoredOf(node)}`, hint }];
  });
}

/** Finds the first node with kernel arguments that iPXE's script leaves out. */
function ipxeWarnings({ nodes }: Pick<Farm, 'nodes'>): readonly ConfigWarning[] {
  const node = nodes.find(({ profile }) => profile.kernelArgs.some(isIpxeSyntax));
  if (node === undefined) return [];
  const args = node.profile.kernelArgs.filter(isIpxeSyntax).map((word) => `"${word}"`);
  return [
    {
      message: `kernel_args of node ${node.name}: iPXE cannot pass ${args.join(', ')} to the kernel, and boots with the other words`,
      hint: 'remove such words from kernel_args; a comment belongs after the list',
    },
  ];
}

/** Arguments below this length always fit on the kernel command line. */
const safeArgsLength = 1000;

/** Finds the first node whose kernel arguments are too long together with the farm's own. */
function commandLineWarnings({ nodes, httpPort }: Pick<Farm, 'nodes' | 'httpPort'>): readonly ConfigWarning[] {
  for (const node of nodes) {
    if (node.profile.kernelArgs.length === 0 || node.profile.kernelArgs.join(' ').length < safeArgsLength) continue;
    try {
      kernelCommandLine(planOf(node, httpPort));
    } catch (error) {
      if (!(error instanceof FarmError)) throw error;
      return [{ message: `node ${node.name} cannot boot: ${error.message}`, hint: error.hint ?? '', stopsBoot: true }];
    }
  }
  return [];
}

const sampleRoots = {
  nfs: { kind: 'nfs', pack: 'boot.pack' },
  ram: { kind: 'ram', file: 'root.squashfs', sha256: '0'.repeat(64), bytes: 1e9, fromPeers: true },
  stream: { kind: 'stream', file: 'root.squashfs', piecesSha256: '0'.repeat(64) },
} as const;

function planOf({ name, mac, address, network, profile }: Node, httpPort: number): BootPlan {
  const image = { name: profile.image, version: '0'.repeat(12) };
  const root = sampleRoots[profile.root];
  const { kernelArgs, loader, boot: action } = profile;
  return { node: name, mac, address, server: network.server, httpPort, image, kernelArgs, root, loader, action };
}

function nameWarnings({ nodes }: Pick<Farm, 'nodes'>): readonly ConfigWarning[] {
  const node = nodes.find(({ name }) => ambiguousName(name) !== undefined);
  if (node === undefined) return [];
  // Node names are case-insensitive, but the selector is lowercase only.
  const alone = node.name === everyNode ? everyNode.toUpperCase() : node.name;
  return [
    {
      message: `a node is called ${node.name}, and commands take ${everyNode} for every node`,
      hint: `give it another name: farm node rename ${alone} NAME (${alone} in this spelling selects only that node)`,
    },
  ];
}
