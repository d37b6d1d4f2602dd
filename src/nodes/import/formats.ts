// Recognises the format of a list of machines, and reads it: `farm node import`.
import { withPlainSpaces } from '../../base/files/plain-spacing.ts';
import { withYamlSpacing } from '../../base/yaml/spacing.ts';
import { hasHeading, importCsv } from './csv.ts';
import { importDhcpd } from './dhcpd.ts';
import { importDnsmasq, isHostsLine } from './dnsmasq.ts';
import { importEthers, isEthersHeading, isEthersLine } from './ethers.ts';
import type { ImportFormat } from './format-names.ts';
import { type Imported, type IsFarmAddress, invalid } from './imported.ts';
import { noIncludes, type ReadIncluded } from './includes.ts';
import { importKea } from './kea.ts';
import { withoutCommentLines } from './records.ts';
import { dhcpdLeasesSignature } from './servers/dhcpd-leases.ts';
import { importLeases, isLeaseFile } from './servers/dnsmasq-leases.ts';
import { keaLeasesSignature } from './servers/kea-leases.ts';
import { importMikrotik, mikrotikSignature } from './servers/mikrotik.ts';
import { importOpenwrt } from './servers/openwrt.ts';
import { importPfsense } from './servers/pfsense.ts';
import { importUnifi, unifiSignature } from './servers/unifi.ts';
import { importWindows, windowsSignature } from './servers/windows.ts';
import { importWarewulf } from './warewulf.ts';
import { importXcat } from './xcat.ts';
import { importYaml } from './yaml.ts';

const readers = {
  csv: importCsv,
  yaml: importYaml,
  json: (text: string, source: string) => importYaml(withoutCommentLines(text), source),
  dhcpd: importDhcpd,
  dnsmasq: (text: string, source: string, included: ReadIncluded, fits: IsFarmAddress) =>
    isLeaseFile(text) ? importLeases(text, source, fits) : importDnsmasq(text, source, included),
  warewulf: importWarewulf,
  ethers: importEthers,
  kea: importKea,
  xcat: importXcat,
  windows: importWindows,
  openwrt: importOpenwrt,
  pfsense: importPfsense,
  mikrotik: importMikrotik,
  unifi: importUnifi,
} as const satisfies Record<ImportFormat, unknown>;

/**
 * Parses a list. `source` names it in messages; `fits` chooses among a machine's addresses. Throws `import.invalid`.
 */
export function importNodes(
  text: string,
  source: string,
  format: ImportFormat,
  included: ReadIncluded = noIncludes,
  fits: IsFarmAddress = () => true,
): Imported {
  // The other readers quote the lines that they cannot use, and these lines may have passwords.
  if (format !== 'pfsense' && pfsenseSignature.test(text))
    throw invalid(source, `it is a configuration of pfSense or OPNsense, not ${format}`);
  // Read as a table, its deleted and replaced rows would become nodes.
  if (format === 'csv' && keaLeasesSignature.test(text)) return importKea(text, source, included, fits);
  return readers[format](respaced(text, format), source, included, fits);
}

/** A no-break space stays where it may be data: in the cells of a table, and in the values of YAML and JSON. */
function respaced(text: string, format: ImportFormat): string {
  if (format === 'csv') return text;
  return ['yaml', 'json', 'warewulf', 'kea', 'unifi'].includes(format) ? withYamlSpacing(text) : withPlainSpaces(text);
}

/** A whole config.xml, a part of it, or an encrypted backup. */
const pfsenseSignature =
  /^[ \t]*(?:<\?xml[^>]{0,99}>)?<(?:pfsense|opnsense|dhcpd|dnsmasq|staticmap)[\s>]|^---- BEGIN config\.xml/im;

/** Matched after stripping comment lines; the first match wins. */
const signatures: readonly (readonly [ImportFormat, RegExp])[] = [
  ['windows', windowsSignature],
  [
    'openwrt',
    /^[ \t]*config[ \t]+["']?(?:host|dnsmasq|dhcp|odhcpd)["']?(?:[ \t]+\S+)?[ \t]*$|^[ \t]*dhcp\.[\w@[\].-]+=/m,
  ],
  ['kea', /"(?:Dhcp[46]|subnet4|hw-address)"\s*:|"circuit-id"\s*:\s*"[^"]*",\s*"ip-address"|<\?include/],
  ['kea', keaLeasesSignature],
  ['unifi', unifiSignature],
  ['json', /^\s*[{[]/],
  ['dnsmasq', /^[ \t]*(?:--)?(?:dhcp-[a-z-]+|conf-file|conf-dir)\s*=/m],
  [
    'dhcpd',
    /\bhardware\s+ethernet\s+\S+\s*;|^[ \t]*(?:host\s+\S+\s*\{|authoritative\s*;|(?:include|subclass)\s+"|subnet\s+\S+\s+netmask\s)/im,
  ],
  ['dhcpd', dhcpdLeasesSignature],
  ['warewulf', /^(?:nodeprofiles|[ \t]+network devices):/m],
  ['xcat', /^[ \t]*(?:Object name: |(?:\S+:[ \t]+)?(?:objtype|mac)[ \t]*=)/m],
  ['yaml', /^nodes:|^[ \t]*- (?:\{ *)?[\w-]+: /m], // a list under `mac:` looks like a table
];

/** Guesses a list's format. */
export function formatOf(written: string): ImportFormat {
  const text = withPlainSpaces(written);
  if (pfsenseSignature.test(text)) return 'pfsense';
  if (mikrotikSignature.test(text)) return 'mikrotik';
  // A table's row with an id, a MAC address, an IP address, a name and a second MAC address looks like a lease.
  if (isLeaseFile(text) && !hasHeading(text)) return 'dnsmasq';
  if (/^"?#node"?,.*\bdisable\b/m.test(text)) return 'xcat';
  const lines = text.split('\n').filter((line) => !/^\s*(?:#|\/\/|$)/.test(line));
  const bare = lines.join('\n');
  const [marked] = signatures.find(([, mark]) => mark.test(bare)) ?? [];
  if (marked !== undefined) return marked;
  const [first = ''] = lines;
  // Check first: a comment in ethers may look like a tab-separated header.
  if (isEthersLine(first)) return 'ethers';
  if (hasHeading(text)) return 'csv';
  if (isEthersHeading(first)) return 'ethers';
  if (isHostsLine(first)) return 'dnsmasq';
  return /^\s*[a-z][\w-]*:(?:\s*\{|\s*$| +\S+$)/im.test(bare) ? 'yaml' : 'csv';
}
