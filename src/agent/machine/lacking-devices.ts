// Finds this machine's devices that lack a driver or firmware, in sysfs and the kernel's table of module aliases.
import { execFile } from 'node:child_process';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unlessError } from '../../base/errors.ts';
import { listDirectory } from '../../base/files/list-directory.ts';
import { driverPattern, type LackingDevice, maxLackingDevices } from '../../cluster/messages/server/facts.ts';
import type { MissingFirmware } from './missing-firmware.ts';

/** The reported kinds, by PCI class. Bridges and sensors often have no driver, and a node does not use Wi-Fi. */
const kinds: readonly (readonly [RegExp, LackingDevice['kind']])[] = [
  [/bc02sc0[07]/, 'network'],
  [/bc03/, 'graphics'],
  [/bc04sc0[13]/, 'sound'],
  [/bc0Csc03i[0-3]0/, 'usb'],
];

const modprobeTimeoutMs = 30_000;

interface Device extends Pick<LackingDevice, 'kind' | 'id'> {
  readonly path: string;
  readonly alias: string;
}

export interface DeviceSources {
  /** The mount point of sysfs. */
  readonly sys: string;
  readonly firmware: Pick<MissingFirmware, 'of'>;
  /** Returns the modules for a device's alias; undefined if the system cannot tell. */
  readonly driversOf: (alias: string) => Promise<readonly string[] | undefined>;
}

export class LackingDevices {
  private readonly sources: DeviceSources;
  private readonly devices = new Map<string, Device | undefined>();
  private readonly drivers = new Map<string, readonly string[] | undefined>();
  /** The devices that had a loaded driver, but were not bound to it, at the last look. */
  private unbound = new Set<string>();

  constructor(sources: DeviceSources) {
    this.sources = sources;
  }

  /** Lists equal devices, such as the ports of one card, once. */
  async find(): Promise<LackingDevice[]> {
    const { sys, firmware } = this.sources;
    const found = new Map<string, LackingDevice>();
    const unbound = new Set<string>();
    for (const { kind, id, path, alias } of this.list()) {
      const file = firmware.of(basename(path));
      if (file !== undefined) found.set(id, { kind, id, firmware: file });
      // A virtual function is often left unbound for a guest.
      if (file !== undefined || ['driver', 'physfn'].some((link) => existsSync(join(path, link)))) continue;
      if (!this.drivers.has(alias)) this.drivers.set(alias, await this.sources.driversOf(alias));
      const drivers = this.drivers.get(alias);
      if (drivers?.length === 0) found.set(id, { kind, id });
      // A driver that is not loaded is blacklisted, or waits for udev. One that is may still be probing.
      const driver = drivers?.find((name) => existsSync(join(sys, 'module', name)));
      if (driver === undefined) continue;
      unbound.add(path);
      if (this.unbound.has(path)) found.set(id, { kind, id, driver });
    }
    this.unbound = unbound;
    return [...found.values()].slice(0, maxLackingDevices);
  }

  /** Nothing but its driver tells that a USB device is a NIC. */
  private list(): Device[] {
    const { sys } = this.sources;
    const below = (directory: string): string[] =>
      listDirectory(join(sys, directory)).map((name) => join(sys, directory, name));
    const ofNics = below('class/net')
      .filter((nic) => !existsSync(join(nic, 'phy80211')))
      .flatMap((nic) => unlessError(['ENOENT', 'ENOTDIR'], () => realpathSync(join(nic, 'device'))) ?? [])
      .filter((path) => /^\d+-[\d.]+:/.test(basename(path)));
    const onPci = below('bus/pci/devices').map((path) => {
      if (!this.devices.has(path)) this.devices.set(path, deviceAt(path));
      return this.devices.get(path);
    });
    return [...onPci, ...ofNics.map(deviceAt)].filter((device) => device !== undefined);
  }
}

function deviceAt(path: string): Device | undefined {
  const alias = unlessError(['ENOENT', 'ENODEV'], () => readFileSync(join(path, 'modalias'), 'latin1').trim()) ?? '';
  const [, bus, vendor, device] = /^(pci|usb):v(?:0000)?([0-9A-F]{4})[dp](?:0000)?([0-9A-F]{4})/.exec(alias) ?? [];
  const kind = bus === 'usb' ? 'network' : kinds.find(([pattern]) => pattern.test(alias))?.[1];
  return bus === undefined || kind === undefined
    ? undefined
    : { kind, id: `${vendor}:${device}`.toLowerCase(), path, alias };
}

/** Asks kmod, which has an index. It fails with status 1 if no module matches, or if the root has no modules. */
export function resolveAlias(alias: string): Promise<readonly string[] | undefined> {
  return new Promise((resolve) => {
    execFile('modprobe', ['--resolve-alias', alias], { timeout: modprobeTimeoutMs }, (error, stdout, stderr) => {
      if (error === null) resolve(stdout.split('\n').filter((name) => driverPattern.test(name)));
      else resolve(error.code === 1 && stderr.includes(alias) ? [] : undefined);
    });
  });
}
