// Finds the network cards of this machine that PCs can be attached to: Linux's sysfs-class-net.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { cardAddresses } from '../../base/network/card-addresses.ts';
import { defaultRouteInterfaces } from '../../base/network/default-route.ts';
import type { LocalInterface } from '../edit/init-farm.ts';

const sysfs = '/sys/class/net';

/** Returns the cards, and the interface that the user has `named` if it exists, of whatever kind. */
export function localCards(named: string | undefined): readonly LocalInterface[] {
  const routed = new Set(defaultRouteInterfaces());
  const addressesOf = cardAddresses();
  const all = existsSync(sysfs) ? readdirSync(sysfs) : [];
  const real = realCards();
  // A container has no real cards: any Ethernet interface outside of a bridge is taken there.
  const names = real.length > 0 ? real : all.filter((name) => isEthernet(name) && !existsSync(join(sysfs, name, 'master')));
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

/** Returns the words that help a person to tell a card from the others: its MAC address, and whether it has a link. */
export function cardDescription(name: string): string {
  const read = (file: string): string => readFileSync(join(sysfs, name, file), 'utf8').trim();
  const isUp = (Number(read('flags')) & 1) === 1; // IFF_UP, netdevice(7); a card that is down knows nothing of its cable
  if (!isUp) return `${read('address')}, switched off`;
  return `${read('address')}, ${read('carrier') === '1' ? 'a cable is plugged in' : 'no cable'}`;
}

/**
 * Returns the interfaces that PCs can be attached to: cards with hardware, also if they are down, and the VLANs, bridges and bonds on them, but not Docker's
 * bridge. A card in a bridge or bond is used through that, so it is left out. Wireless cards are returned only if there are no others; PCs do not boot by
 * them.
 */
export function realCards(top = sysfs): readonly string[] {
  const has = (name: string, file: string): boolean => existsSync(join(top, name, file));
  const below = (name: string) => readdirSync(join(top, name)).flatMap((file) => (file.startsWith('lower_') ? [file.slice('lower_'.length)] : []));
  const isReal = (name: string): boolean => has(name, 'device') || (has(name, '.') && below(name).some(isReal));
  const real = (existsSync(top) ? readdirSync(top) : []).filter((name) => isReal(name) && !has(name, 'master'));
  const wired = real.filter((name) => !has(name, 'phy80211'));
  return (wired.length > 0 ? wired : real).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
}
