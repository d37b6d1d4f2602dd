// Finds local NICs that can serve nodes, using sysfs-class-net.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cardsOf, sysfs } from '../base/network/cards.ts';
import { defaultRouteInterfaces } from '../base/network/default-route.ts';
import { interfaceAddresses } from '../base/network/interface-addresses.ts';
import type { LocalInterface } from '../config/edit/init-farm.ts';

/** Returns the NICs, plus the `named` interface of any kind if it exists. */
export function localNics(named: string | undefined): readonly LocalInterface[] {
  const routed = new Set(defaultRouteInterfaces());
  const addressesOf = interfaceAddresses();
  const all = existsSync(sysfs) ? readdirSync(sysfs) : [];
  const real = physicalNics();
  // Containers have no physical NICs; use any unbridged Ethernet interface.
  const names =
    real.length > 0 ? real : all.filter((name) => isEthernet(name) && !existsSync(join(sysfs, name, 'master')));
  const exists = named !== undefined && (all.includes(named) || addressesOf(named).length > 0);
  return [...new Set([...names, ...(exists ? [named] : [])])].map((name) => ({
    name,
    addresses: addressesOf(name),
    hasDefaultRoute: routed.has(name),
  }));
}

function isEthernet(name: string): boolean {
  const path = join(sysfs, name, 'type');
  return existsSync(path) && readFileSync(path, 'utf8').trim() === '1'; // ARPHRD_ETHER
}

export function isWireless(name: string): boolean {
  return existsSync(join(sysfs, name, 'phy80211'));
}

/** Formats a NIC's MAC address and link state. */
export function describeNic(name: string): string {
  const read = (file: string): string => readFileSync(join(sysfs, name, file), 'utf8').trim();
  const isUp = (Number(read('flags')) & 1) === 1; // IFF_UP, netdevice(7); carrier is unknown while down
  if (!isUp) return `${read('address')}, switched off`;
  return `${read('address')}, ${read('carrier') === '1' ? 'a cable is plugged in' : 'no cable'}`;
}

/**
 * Returns physical NICs, even if down, and the VLANs, bridges and bonds on them (not Docker's bridge). Excludes bridge
 * and bond members. Wireless NICs are a last resort, as PCs cannot boot over them.
 */
export function physicalNics(top = sysfs): readonly string[] {
  const has = (name: string, file: string): boolean => existsSync(join(top, name, file));
  const isReal = (name: string): boolean => cardsOf(name, top).length > 0;
  const real = (existsSync(top) ? readdirSync(top) : []).filter((name) => isReal(name) && !has(name, 'master'));
  const wired = real.filter((name) => !has(name, 'phy80211'));
  return (wired.length > 0 ? wired : real).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
}
