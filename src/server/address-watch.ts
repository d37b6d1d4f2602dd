// Announces the server's addresses, and logs when it loses one.
import { FarmError } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { announceAddress } from '../base/network/announce.ts';
import { defaultRouteInterfaces } from '../base/network/default-route.ts';
import { interfaceAddresses } from '../base/network/interface-addresses.ts';
import { localAddresses } from '../base/network/local-addresses.ts';
import type { Service } from '../base/service.ts';
import type { Farm, Network } from '../config/farm.ts';
import { missingAddressHint } from '../doctor/network/address-advice.ts';
import { hasAddress, type ServerAddress, serverAddresses } from '../host/server-addresses.ts';

const pollIntervalMs = 2000;

/** Nodes may have another machine's MAC address for the server. */
export function announceAddresses(farm: Farm, log: Log): Service {
  const own = localAddresses();
  const ends = serverAddresses(farm)
    // DHCP alone also runs on a machine that does not have the address.
    .filter(({ nic, address }) => own.some((each) => each.interface === nic && each.address === address))
    .map(({ nic, address }) =>
      announceAddress(nic, address, (error: FarmError) =>
        log('debug', 'serve.unannounced', { interface: nic, reason: error.message }),
      ),
    );
  return endingAll('arp', ends);
}

/** Without its address, the server's sockets stay open without an error, while all nodes hang. */
export function watchAddresses(farm: Farm, log: Log): Service {
  return endingAll(
    'address',
    serverAddresses(farm).map((server) => watchAddress(server, farm, log)),
  );
}

/** Gives `address.absent` the hint that fits the server's NIC. Returns any other error as it is. */
export function withAddressHint(error: unknown, { networks }: Farm): unknown {
  if (!(error instanceof FarmError) || error.code !== 'address.absent') return error;
  const addressesOf = interfaceAddresses();
  const isMissing = ({ link, server }: Network): boolean =>
    link.kind === 'direct' && !addressesOf(link.interface).some(({ address }) => address === server);
  const network = networks.find(isMissing);
  if (network === undefined) return error;
  const nic = network.link.interface;
  const found = { addresses: addressesOf(nic), hasDefaultRoute: defaultRouteInterfaces().includes(nic) };
  return new FarmError(error.code, error.message, missingAddressHint(network, found), error);
}

function endingAll(name: string, ends: readonly (() => Promise<void>)[]): Service {
  return { name, sockets: [], close: async () => void (await Promise.all(ends.map((end) => end()))) };
}

/** Returns the function that ends the watch. */
function watchAddress(server: ServerAddress, { networks }: Farm, log: Log): () => Promise<void> {
  const { nic, address } = server;
  const network = networks.find(({ name }) => name === server.network);
  // A lease that has ended leaves no trace on the NIC.
  const hadDefaultRoute = defaultRouteInterfaces().includes(nic);
  const report = (): void => {
    const addresses = localAddresses().flatMap((each) => (each.interface === nic ? (each.network ?? []) : []));
    const hint = network && missingAddressHint(network, { addresses, hasDefaultRoute: hadDefaultRoute });
    log('error', 'serve.address-lost', { interface: nic, address, hint });
  };
  // DHCP alone also runs on a machine that never has the address.
  let had = hasAddress(server);
  const timer = setInterval(() => {
    const has = hasAddress(server);
    if (had === true && has === false) report();
    had = has ?? had;
  }, pollIntervalMs);
  return async () => clearInterval(timer);
}
