// Finds the wired NIC drivers of a kernel by the functions that they call, with kmod's tools instead of farm's code.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

export interface NicDriver {
  readonly name: string;
  /** What a device of this driver could announce. */
  readonly modalias: string;
  /** The modules that modprobe would load for that device, also by soft dependencies. */
  readonly modules: readonly string[];
  readonly firmware: readonly string[];
}

const ethernetCalls = ['alloc_etherdev_mqs', 'ether_setup'];

export const nameOf = (path: string): string =>
  basename(path)
    .replace(/\.ko.*/, '')
    .replaceAll('-', '_');

/** Returns the modules in the output of `modprobe --show-depends`. */
export function insertedModules(output: string): string[] {
  return [...output.matchAll(/^insmod (\S+)/gm)].map(([, path = '']) => path);
}

const output = (program: string, ...args: readonly string[]): string =>
  execFileSync(program, args, { encoding: 'latin1', maxBuffer: 1e9 });

/** Looks at the modules whose path matches `place`. A driver may leave its interface to a library, such as usbnet. */
export function wiredNicDrivers(root: string, release: string, place: RegExp): NicDriver[] {
  const directory = join(root, 'lib/modules', release);
  const rows = (table: string): string[][] =>
    readFileSync(join(directory, table), 'latin1')
      .trim()
      .split('\n')
      .map((line) => line.split(/:? |:$/));
  const aliases = new Map(
    rows('modules.alias').flatMap(([, alias = '', name]) =>
      /^(pci|usb|virtio|vmbus|xen|auxiliary):/.test(alias) ? [[name, alias]] : [],
    ),
  );
  const known = new Map<string, boolean>();
  const makesInterface = (path: string): boolean => {
    if (!place.test(path)) return false;
    if (!known.has(path)) {
      const code = output('xz', '-dcf', join(directory, path));
      known.set(
        path,
        ethernetCalls.some((name) => code.includes(`${name}\0`)),
      );
    }
    return known.get(path) === true;
  };
  return rows('modules.dep').flatMap(([path = '', ...needs]) => {
    const alias = aliases.get(nameOf(path));
    // These also depend on a NIC's driver, or are not wired, or make the PC a USB device.
    const isOther = /infiniband|scsi|crypto|vdpa|vfio|wireless|cfg80211|rtllib|dvb|gadget/.test(
      [path, ...needs].join(),
    );
    if (alias === undefined || isOther || !place.test(path) || ![path, ...needs].some(makesInterface)) return [];
    const modalias = alias.replace(/\[(.)[^\]]*\]/g, '$1').replace(/[*?]/g, '0');
    const modules = insertedModules(
      output('modprobe', '-C', '/dev/null', '-d', root, '-S', release, '-D', nameOf(path)),
    );
    const firmware = output('modinfo', '-F', 'firmware', join(directory, path)).split('\n').filter(Boolean);
    return [{ name: nameOf(path), modalias, modules: modules.map(nameOf), firmware }];
  });
}
