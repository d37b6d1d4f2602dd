// Optional host setup in `farm init`: installs packages, assigns the interface address, installs the service, and
// builds the image. A failure is reported and sets the exit status, but the farm remains.

import { spawnSync } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { FarmError } from '../../base/errors.ts';
import { canBuildImages, findPackageManager, installCommand } from '../../base/installed/packages.ts';
import { assignedAddresses, type LocalInterface } from '../../config/edit/init-farm.ts';
import { cidrText, type Farm } from '../../config/farm.ts';
import { missingServerPackages } from '../../doctor/server/programs.ts';
import type { Feature } from '../../feature.ts';
import { localNics } from '../../host/local-nics.ts';
import { setPersistentAddress, temporaryAddressCommands } from '../../host/persistent-address.ts';
import { installedOptions } from '../../host/systemd/unit-install.ts';
import { failureText } from '../failure-text.ts';
import type { NetworkChoice } from './init-network.ts';
import { installService } from './unit.ts';

/** Polled every 100 ms, because systemd-networkd assigns the address asynchronously. */
const maxAddressPolls = 200;

/** `notice` tells what else a yes does. */
export type Confirm = (question: string, notice?: string) => Promise<boolean>;

/** Asks for a step, and after a yes installs the packages that it lacks. Returns true if the step can be taken. */
async function confirmWith(packages: readonly string[], question: string, confirm: Confirm): Promise<boolean> {
  if (packages.length === 0) return confirm(question);
  if (findPackageManager() !== 'apt-get') return false;
  return (
    (await confirm(question, `The next step installs the missing packages ${packages.join(', ')}.`)) &&
    succeeds(async () => installPackages(packages))
  );
}

function installPackages(packages: readonly string[]): void {
  // This fails if any source does, such as the installer's CD, while the others may well have the packages.
  spawnSync('apt-get', ['update'], { stdio: 'inherit' });
  const args = ['install', '--yes', '--no-remove', '--no-install-recommends', ...packages];
  const { status, signal, error } = spawnSync('apt-get', args, { stdio: 'inherit' });
  if (status === 0) return;
  const hint = `correct what it reports, and run: ${installCommand(...packages)}`;
  throw new FarmError('program.failed', `apt-get ended with ${error?.message ?? signal ?? status}`, hint, error);
}

/** Returns true if the image was built. */
export async function offerImage({ directory }: Farm, image: string, confirm: Confirm): Promise<boolean> {
  const question = `Build the image ${image}, which takes some minutes?`;
  if (!canBuildImages() || !(await confirmWith(missingServerPackages(), question, confirm))) return false;
  const { buildWithProgress } = await import('../build-image.ts');
  return succeeds(() => buildWithProgress(directory, image));
}

/** Runs the confirmed steps and returns commands for the rest. The server needs `missingPackages`. */
export async function setUpServer(
  { farm, wouldCompete }: NetworkChoice,
  confirm: Confirm,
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
  // A service that was installed without root's rights must not gain them.
  const options = installedOptions(farm.directory);
  const flags = `${options.sockets === true ? ' --sockets' : ''}${options.user === undefined ? '' : ` --user ${options.user}`}`;
  const service = `${install}farm unit --install${flags}`;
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
  if (wouldCompete) return ['farm doctor   # finds the other DHCP server of this network', service];
  if (!(await confirmWith(missingPackages, 'Start the server, now and at every boot?', confirm))) return [service];
  return (await succeeds(() => installService(farm, features, options))) ? [] : [`farm unit --install${flags}`];
}

async function succeeds(step: () => Promise<unknown>): Promise<boolean> {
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
