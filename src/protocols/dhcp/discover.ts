// Simulates a machine's DISCOVER (RFC 2131 4.4.1, RFC 4578). The iPXE, Etherboot and U-Boot options come from packet
// captures.
import { type Ipv4, ipv4Any, type Mac, macBytes, parseIpv4 } from '../../base/addresses.ts';
import { addressesValue, dhcpMessageTypes, option, readText, textValue, u8Value } from './options.ts';
import type { DhcpPacket } from './packet.ts';

/** Identifiers that a machine sends, and the network that it is on. */
export interface DiscoveringMachine {
  readonly mac: Mac;
  readonly clientId?: Buffer | undefined;
  readonly uuid?: string | undefined;
  /** Address of the relay agent that forwards the DISCOVER (giaddr). */
  readonly relay?: Ipv4 | undefined;
  /** An address of the machine's network (RFC 3011), for a machine whose relay is not known. */
  readonly subnet?: Ipv4;
  readonly circuitId?: Buffer | undefined;
  readonly remoteId?: Buffer | undefined;
}

/** `system` is an OS DHCP client that requests every option; the others request a boot file. */
export type DiscoveringLoader = 'rom' | 'http' | 'ipxe' | 'etherboot' | 'system';

export type DiscoveringFirmware = 'bios' | 'efi-ia32' | 'efi-x64' | 'efi-arm64' | 'uboot-arm64' | 'rpi';

/** IANA architecture types for option 93. */
const architectures: Readonly<Record<DiscoveringFirmware, number>> = {
  bios: 0,
  'efi-ia32': 6,
  'efi-x64': 7,
  'efi-arm64': 11,
  'uboot-arm64': 22,
  rpi: 41,
};
/** Option 93 of UEFI HTTP boot on x86-64. */
const httpArchitecture = 16;

/** Option 175 as Debian's iPXE sends it: its features, each with the value 1. */
const ipxeFeatures: Buffer = Buffer.from(
  '170101220101130101110101270101190101290101100102200101210101150101180101120101',
  'hex',
);

/** A full Ethernet frame, so the reply omits nothing a real client could get. */
const frameSize = Buffer.from([1500 >> 8, 1500 & 0xff]);
const everyOption = Buffer.from(Array.from({ length: 254 }, (_, index) => index + 1));

export function composeDiscover(
  machine: DiscoveringMachine,
  firmware: DiscoveringFirmware,
  loader: DiscoveringLoader,
): DhcpPacket {
  const { mac, clientId, uuid, relay, subnet, circuitId, remoteId } = machine;
  const options = new Map<number, Buffer>([
    [option.messageType, u8Value(dhcpMessageTypes.indexOf('DISCOVER'))],
    [option.maximumMessageSize, frameSize],
    ...loaderOptions(firmware, loader),
  ]);
  if (clientId !== undefined) options.set(option.clientIdentifier, clientId);
  if (uuid !== undefined) options.set(option.clientUuid, Buffer.from(`00${uuid.replaceAll('-', '')}`, 'hex'));
  if (subnet !== undefined) options.set(option.subnetSelection, addressesValue([subnet]));
  const port = [...subOption(1, circuitId), ...subOption(2, remoteId)];
  if (port.length > 0) options.set(option.relayAgentInformation, Buffer.from(port));
  return {
    op: 'request',
    htype: 1,
    hops: relay === undefined ? 0 : 1,
    xid: 1,
    secs: 0,
    flags: 0,
    ciaddr: ipv4Any,
    yiaddr: ipv4Any,
    siaddr: ipv4Any,
    giaddr: relay ?? ipv4Any,
    chaddr: macBytes(mac),
    sname: '',
    file: '',
    cookie: true,
    vendor: Buffer.alloc(0),
    options,
  };
}

function loaderOptions(
  firmware: DiscoveringFirmware,
  loader: DiscoveringLoader,
): readonly (readonly [number, Buffer])[] {
  if (loader === 'system') return [[option.parameterRequestList, everyOption]];
  if (loader === 'etherboot') return [[option.vendorClass, textValue('Etherboot-5.4')]];
  const architecture = loader === 'http' ? httpArchitecture : architectures[firmware];
  const common = [
    [option.clientArchitecture, Buffer.from([0, architecture])],
    [option.vendorClass, textValue(vendorClass(firmware, loader, architecture))],
  ] as const;
  if (loader !== 'ipxe') return common;
  return [...common, [option.userClass, textValue('iPXE')], [option.ipxe, ipxeFeatures]];
}

function vendorClass(firmware: DiscoveringFirmware, loader: DiscoveringLoader, architecture: number): string {
  if (firmware === 'uboot-arm64') return 'U-Boot.armv8';
  const client = loader === 'http' ? 'HTTPClient' : 'PXEClient';
  return `${client}:Arch:${String(architecture).padStart(5, '0')}:UNDI:${firmware === 'bios' ? '002001' : '003000'}`;
}

function subOption(code: number, value: Buffer | undefined): readonly number[] {
  return value === undefined ? [] : [code, value.length, ...value];
}

/** A site-specific option (RFC 3942), which other servers ignore. */
const markOption = 250;
const markPrefix = 'farm-probe ';

/** Marks a DISCOVER that is really sent, so that no farm takes it for a boot. `server` is the sending farm's address. */
export function probeMark(server: Ipv4): readonly [code: number, value: Buffer] {
  return [markOption, textValue(`${markPrefix}${server}`)];
}

/**
 * Returns true if a server must drop the request unseen. It does answer another farm's probe where that imitates no
 * boot ROM, so that a farm which leases addresses can be found.
 */
export function isProbeToDrop({ options }: DhcpPacket, isServer: (address: Ipv4) => boolean): boolean {
  const mark = readText(options, markOption);
  const sender = mark?.startsWith(markPrefix) === true ? parseIpv4(mark.slice(markPrefix.length)) : undefined;
  return sender !== undefined && (isServer(sender) || options.has(option.vendorClass));
}
