// The steps of `farm init` that change this machine, each after a question: the card's address, and the service.
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import { cidrText, type Farm } from '../../farm/config/farm.ts';
import { assignedAddresses, type LocalInterface } from '../../farm/edit/init-farm.ts';
import { passingAddress, setLastingAddress } from '../../farm/host/lasting-address.ts';
import { localCards } from '../../farm/host/local-cards.ts';
import { failureText } from '../failure-text.ts';
import { installService } from './unit.ts';

/** Looks for the new address, a tenth of a second apart: systemd-networkd sets it after its command has ended. */
const looks = 200;

/**
 * Takes the steps that `agrees` says yes to, and returns the commands for the others. A step that fails is reported and sets the exit status; the farm is
 * made all the same.
 */
export async function setUpServer(farm: Farm, agrees: (question: string) => Promise<boolean>): Promise<readonly string[]> {
  const [network] = farm.networks;
  if (network === undefined) return [];
  const name = network.link.interface;
  const address = { address: network.server, prefix: network.subnet.prefix };
  const card = (): LocalInterface | undefined => localCards(name).find((each) => each.name === name);
  const isSet = (): boolean => card()?.addresses.some((each) => each.address === address.address) === true;
  const service = 'farm unit --install';
  const found = card();
  if (!isSet()) {
    // A card that has another address is in use, and may be the one by which somebody is logged in.
    const isFree = found !== undefined && assignedAddresses(found).length === 0 && !found.hasDefaultRoute;
    const isGiven =
      isFree &&
      (await agrees(`Give ${name} the address ${cidrText(address)}, now and at every boot?`)) &&
      (await succeeds(async () => {
        const place = await setLastingAddress(name, address);
        for (let look = 0; look < looks && !isSet(); look++) await delay(100);
        if (!isSet()) throw new FarmError('address.unset', `the address is kept, but ${name} does not have it yet`, 'look at the cable and the switch');
        console.log(place);
      }));
    if (!isGiven) return [`${passingAddress(name, address)}   # and in this machine's network settings, to last`, service];
  }
  // A second DHCP server would disturb everybody in the network that leads to the internet.
  if (found?.hasDefaultRoute === true) return ['farm doctor   # finds the other DHCP server of this network', service];
  const isServed = (await agrees('Start the server, now and at every boot?')) && (await succeeds(() => installService(farm)));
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
