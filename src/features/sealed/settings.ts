// The keys `sealed` and `trusted_nodes` of farm.yaml. The first chooses the sealed trust policy.
import * as z from 'zod';
import type { ValidationIssue } from '../../base/validation-errors.ts';
import type { ConfigWarning, Farm } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';
import type { OpenmosixSetting } from '../../config/openmosix-setting.ts';
import { trustOf } from '../../config/trust.ts';
import { hasServed, trustInForce } from '../../config/trust-in-force.ts';
import { isSealed, sealedTrust } from './trust.ts';
import { resolveTrustedNodes, trustedNodesSchema } from './trusted-nodes.ts';

export const settings = defineSettings({
  keys: { sealed: z.boolean().optional().meta({ public: true }), trusted_nodes: trustedNodesSchema },
  toFarm({ sealed, trusted_nodes: trusted }, farm) {
    const isUndecided = sealed === undefined && hasRunOpen(farm);
    return {
      trustedNodes: resolveTrustedNodes(trusted, farm).nodes,
      ...(isUndecided && { undecided: openQuestion(farm) }),
      ...((sealed ?? !isUndecided) && { trust: sealedTrust.name, sshBetweenNodes: false }),
    };
  },
  check: ({ ssh_between_nodes: ssh, trusted_nodes: trusted }, farm) => [
    ...resolveTrustedNodes(trusted, farm).issues,
    ...openmosixErrors(farm),
    ...diskSwapErrors(farm),
    ...serverUsersErrors(farm),
    ...(ssh === true
      ? trustOf(farm).refuse('ssh_between_nodes', 'root on one node could log in to the others as any user')
      : []),
  ],
  templateValues: (farm) => ({ sealed: isSealed(farm) }),
  initSwitch: {
    key: 'sealed',
    place: 'farm',
    comment: `A sealed farm keeps users' files from laptops on the network, and from root on other nodes (farm docs server/security).
With false, you declare that only administrators reach the PCs and their switch, as in a locked rack.`,
    furtherComments: [
      'In a sealed farm, programs migrate by themselves only to these nodes, whose root can act as their users:',
      'trusted_nodes: n[1-4]',
    ],
    notice: initNotice,
    optionHelp: 'trust neither the network nor root on a node (the default)',
    offHelp: 'declare that only administrators reach the PCs and their switch, as in a locked rack',
    question: async () => ({
      intro:
        "farm seals users' files off from anybody who plugs in a laptop. A locked rack needs no seal, and can then have Slurm and ssh keys.",
      text: 'Can only administrators reach the PCs and their switch, as in a locked rack?',
    }),
    missingPackages: async (farm) => (isSealed(farm) ? (await import('./wireguard.ts')).missingTunnelPackages() : []),
  },
});

/** An absent key seals no farm whose nodes may rely on an open one. */
function hasRunOpen({ directory }: Farm): boolean {
  return hasServed(directory) && trustInForce(directory) !== sealedTrust.name;
}

function isAdopting({ profiles }: Farm): boolean {
  return profiles.some(({ openmosix: { adopt = 'off' } }) => adopt !== 'off');
}

function openQuestion(farm: Farm): ConfigWarning {
  const adopt =
    '; also write `adopt: off`, unless busy programs are to move by themselves, where `time` and `ps` miss them';
  return {
    message:
      "this farm has run unsealed, so whoever plugs in a laptop can read users' files, and farm.yaml does not say whether it should",
    hint: `add the line \`sealed: true\` (farm docs server/security#sealing-an-open-farm), or \`sealed: false\` if only administrators reach the PCs and their switch${isAdopting(farm) ? adopt : ''}`,
  };
}

function initNotice(farm: Farm): string | undefined {
  if (isSealed(farm))
    return isAdopting(farm)
      ? 'In a sealed farm, programs migrate by themselves only to the trusted_nodes of farm.yaml. There are none yet (farm docs jobs/sealed).'
      : 'The farm is sealed: a PC reaches only the files of the users who have logged in there (farm docs server/security).';
  return farm.networks.every(({ dhcp }) => dhcp === 'full')
    ? undefined
    : "This farm is not sealed, so a machine on its network that copies a node's MAC address gets that node's files and the homes, and one that listens can read them; `sealed: true` in farm.yaml keeps users' files from both.";
}

/** Refuses the settings that need checkpoints, or a key that all nodes share. */
function openmosixErrors(farm: Farm): readonly ValidationIssue[] {
  const excluded = (setting: string, need: string, isSet: (openmosix: OpenmosixSetting) => boolean) => {
    const node = farm.nodes.find(({ profile }) => isSet(profile.openmosix));
    return node === undefined
      ? []
      : trustOf(farm).refuse(`openmosix: { ${setting} }`, `${node.name} would need ${need}`);
  };
  return [
    ...excluded(
      'home_lost: restart',
      'checkpoints, which a node restores as root',
      ({ home_lost: lost }) => lost === 'restart',
    ),
    ...excluded('discover: true', 'a key that all nodes share', ({ discover }) => discover === true),
  ];
}

function diskSwapErrors(farm: Farm): readonly ValidationIssue[] {
  const node = farm.nodes.find(({ profile }) => profile.disks.some(({ swap }) => swap !== undefined));
  return node === undefined
    ? []
    : trustOf(farm).refuse('disks.*.swap', `users' memory would stay readable on the disk of ${node.name}`);
}

function serverUsersErrors(farm: Farm): readonly ValidationIssue[] {
  const wanted = farm.usersFromServer;
  if (!isSealed(farm) || wanted === undefined || wanted.passwords) return [];
  const cure = `write \`passwords: true\`, as in \`{ uids: ${wanted.first}-${wanted.last}, passwords: true }\``;
  const message = `these accounts could not log in, since a sealed farm opens a user's files only for a password: ${cure}. No node gets the hashes`;
  return [{ path: ['users_from_server'], message }];
}
