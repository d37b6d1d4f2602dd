// The formats of lists of machines. They are apart from their readers, which only `farm node import` should load.

export const importFormats = [
  'csv',
  'yaml',
  'json',
  'dhcpd',
  'dnsmasq',
  'warewulf',
  'ethers',
  'kea',
  'xcat',
  'windows',
  'openwrt',
  'pfsense',
  'mikrotik',
  'unifi',
] as const;
export type ImportFormat = (typeof importFormats)[number];
