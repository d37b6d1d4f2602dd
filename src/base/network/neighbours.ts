// Looks up the MAC address behind an IPv4 address in the kernel's ARP table, /proc/net/arp (proc(5)).
import { readFileSync } from 'node:fs';
import { type Ipv4, type Mac, parseMac } from '../addresses.ts';

/** ATF_COM of arp(7): the entry has a MAC address. */
const completeFlag = 2;

/** A host that sends to this machine has just asked for it by ARP, or answered it, so its entry is current. */
export function neighbourMac(address: Ipv4, nic: string): Mac | undefined {
  for (const line of readFileSync('/proc/net/arp', 'latin1').split('\n')) {
    if (!line.startsWith(`${address} `)) continue;
    const [, , flags, mac = '', , device] = line.split(/ +/);
    if (device === nic && (Number(flags) & completeFlag) !== 0) return parseMac(mac);
  }
  return undefined;
}
