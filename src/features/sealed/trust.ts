// The sealed trust policy: nodes reach the server only through tunnels, and get no secrets of other nodes or of absent
// users.
import { createHash } from 'node:crypto';
import { hmac } from '../../base/secrets.ts';
import { tunnelAddress, tunnelPort } from '../../cluster/tunnel.ts';
import type { Farm } from '../../config/farm.ts';
import type { NodeTrust } from '../../config/node-trust.ts';
import { LoginChecks } from './file-access.ts';

const nicPrefix = 'farm-';

const openDeclaration =
  'With `sealed: false`, you declare that only administrators reach the PCs and their switch, as in a locked rack';

export const sealedTrust: NodeTrust = {
  name: 'sealed',
  trustsAddresses: false,
  checksLogins: true,
  // Checkpoints hold the memory of all users' processes.
  commonPaths: [],
  kernelModules: ['wireguard'],
  refuse: (setting, reason) => [
    { path: ['sealed'], message: `\`sealed\` and \`${setting}\` exclude each other: ${reason}. ${openDeclaration}` },
  ],
  serverAddress: () => tunnelAddress,
  tunnel: ({ directory }) => ({ port: tunnelPort, nic: tunnelInterfaceName(directory), nicPrefix }),
  ownKey: (secret, { name }) => Buffer.from(hmac(secret, `agent\0${name}`).toString('hex'), 'latin1'),
  accountForNodes: (user) => ({ ...user, password: undefined, sshKeys: [] }),
  believes: (reporter, subject) => reporter === subject,
  callerChecks: (farm, logins) => new LoginChecks(farm, logins),
};

export function isSealed({ trust }: Pick<Farm, 'trust'>): boolean {
  return trust === sealedTrust.name;
}

/** wireguard-go's sockets are named after the interface, and are shared by all network namespaces. */
export function tunnelInterfaceName(farmDirectory: string): string {
  return `${nicPrefix}${createHash('sha256').update(farmDirectory).digest('hex').slice(0, 8)}`;
}
