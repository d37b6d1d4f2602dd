// The key `internet` of a network in farm.yaml, which makes the server that network's router.
import * as z from 'zod';
import type { Farm, Network } from '../../config/farm.ts';
import { defineSettings } from '../../config/feature-settings.ts';

declare module '../../config/farm.ts' {
  interface Network {
    /** Set if the server is this network's router. It is the resolver too, unless farm.yaml names others. */
    readonly internet?: { readonly hasResolver: boolean } | undefined;
  }
}

export const settings = defineSettings({
  networkKeys: { internet: z.boolean().default(false).meta({ public: true }) },
  toNetwork: (_config, { internet }, network) => (internet ? routedByServer(network) : {}),
  check: (_config, { networks }) =>
    networks.flatMap((network) => {
      const message = network.internet === undefined ? undefined : internetConflict(network);
      return message === undefined ? [] : [{ path: ['networks', network.name, 'internet'], message }];
    }),
  ports: (_farm, { internet }) =>
    internet?.hasResolver === true ? (['tcp', 'udp'] as const).map((protocol) => ({ protocol, port: 53 })) : [],
  initSwitch: {
    key: 'internet',
    place: 'network',
    needsFullDhcp: true,
    comment: 'Let the nodes reach the internet through this server:',
    optionHelp: 'let the nodes reach the internet through this server',
    question,
    missingPackages: async ({ networks }) => (await import('./doctor.ts')).missingInternetPackages(networks),
  },
});

function routedByServer({ link, server, router, nameServers }: Network): Partial<Network> {
  const hasResolver = nameServers.length === 0;
  return {
    internet: { hasResolver },
    router: router ?? (link.kind === 'direct' ? server : undefined),
    nameServers: hasResolver ? [server] : nameServers,
    origins: { router: 'internet', nameServers: hasResolver ? 'internet' : 'name_servers' },
  };
}

/** Returns why the server cannot be this network's router, if it cannot. */
function internetConflict({ link, dhcp, router, server }: Network): string | undefined {
  if (link.kind !== 'direct')
    return '`internet` cannot be used behind a relay, where the machines have a router of their own';
  if (dhcp !== 'full')
    return `\`internet\` needs \`dhcp: full\`; with \`dhcp: ${dhcp}\` the other DHCP server names the router`;
  return router === server
    ? undefined
    : `\`internet\` makes this server the router; remove either \`internet\` or \`router: ${router}\``;
}

/** Asks only if another interface than the nodes' has the default route. */
async function question({ networks }: Farm): Promise<{ readonly text: string } | undefined> {
  const [uplink] = (await import('./forwarding.ts')).uplinksOf(networks);
  if (uplink === undefined || networks.some(({ internet, dhcp }) => internet !== undefined || dhcp !== 'full'))
    return undefined;
  return { text: `Let the PCs reach the internet through ${uplink}?` };
}
