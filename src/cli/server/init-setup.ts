// Optional host setup in `farm init`: assigns the interface address and installs the service.

import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import { installCommand } from '../../base/installed/packages.ts';
import { cidrText, type Farm } from '../../farm/config/farm.ts';
import { assignedAddresses, type LocalInterface } from '../../farm/edit/init-farm.ts';
import { localNics } from '../../farm/host/local-nics.ts';
import { setPersistentAddress, temporaryAddressCommands } from '../../farm/host/persistent-address.ts';
import type { Feature } from '../../feature.ts';
import { failureText } from '../failure-text.ts';
import { installService } from './unit.ts';

/** Polled every 100 ms, because systemd-networkd assigns the address asynchronously. */
const maxAddressPolls = 200;

/**
 * Runs the confirmed steps and returns commands for the rest. A failure is reported and sets the exit status, but the
 * farm remains. The server is not started while it lacks `missingPackages`.
 */
export async function setUpServer(
  farm: Farm,
  confirm: (question: string) => Promise<boolean>,
  missingPackages: readonly string[],
  features: readonly Feature[],
): Promise<readonly string[]> {
  const [network] = farm.networks;
  if (network === undefined) return [];
  const name = network.link.interface;
  const address = { address: network.server, prefix: network.subnet.prefix };
  const findInterface = (): LocalInterface | undefined => localNics(name).find((each) => each.name === name);
  const isSet = (): boolean => findInterface()?.addresses.some((each) => each.address === address.address) === true;
  const install = missingPackages.length === 0 ? '' : `${installCommand(...missingPackages)} && `;
  const service = `${install}farm unit --install`;
  const found = findInterface();
  if (!isSet()) {
    // An interface with another address is in use, possibly by a login session.
    const isFree = found !== undefined && assignedAddresses(found).length === 0 && !found.hasDefaultRoute;
    const isAssigned =
      isFree &&
      (await confirm(`Give ${name} the address ${cidrText(address)}, now and at every boot?`)) &&
      (await succeeds(async () => {
        const place = await setPersistentAddress(name, address);
        for (let poll = 0; poll < maxAddressPolls && !isSet(); poll++) await delay(100);
        if (!isSet())
          throw new FarmError(
            'address.unset',
            `the address is configured, but ${name} does not have it yet`,
            'check the cable and the switch',
          );
        console.log(place);
      }));
    if (!isAssigned)
      return [
        `${temporaryAddressCommands(name, address)}   # also add it to this machine's network settings to make it permanent`,
        service,
      ];
  }
  // A second DHCP server would disrupt the uplink network.
  if (found?.hasDefaultRoute === true) return ['farm doctor   # finds the other DHCP server of this network', service];
  const isServed =
    install === '' &&
    (await confirm('Start the server, now and at every boot?')) &&
    (await succeeds(() => installService(farm, features)));
  return isServed ? [] : [service];
}

async function succeeds(step: () => Promise<void>): Promise<boolean> {
  try {
    await step();
    return true;
  } catch (error) {
    if (!(error instanceof FarmError)) throw error;
    process.stderr.write(failureText(error));
    process.exitCode = 2;
    return false;
  }
}
