// Identifies a client's firmware and boot loader from its DHCP options. Based on RFC 4578, RFC 5970 and the iPXE,
// Etherboot 5.4 and U-Boot sources.
import { type Options, option, readText, readU16s, subOptions } from './options.ts';
import type { DhcpPacket } from './packet.ts';

type Firmware =
  | 'bios'
  | 'efi-ia32'
  | 'efi-x64'
  | 'efi-arm32'
  | 'efi-arm64'
  | 'efi-riscv32'
  | 'efi-riscv64'
  | 'efi-loong32'
  | 'efi-loong64'
  | 'uboot-arm32'
  | 'uboot-arm64'
  | 'powerpc'
  | 's390'
  | 'rpi'
  | 'other';

/**
 * The sender of a request. `none` is an OS or initramfs client, such as udhcpc, the kernel's `ip=dhcp` or anaconda.
 * PXELINUX sends no request; it reuses the ROM's reply.
 */
type Loader = 'rom' | 'ipxe' | 'etherboot' | 'uboot' | 'none';

export interface BootClient {
  readonly firmware: Firmware;
  /** gPXE counts as `ipxe`, whose options it shares. */
  readonly loader: Loader;
  /** gPXE cannot run `#!ipxe` scripts. */
  readonly gpxe?: boolean;
  /** UEFI HTTP boot, which requires a URL and HTTPClient in option 60 of the reply. */
  readonly http: boolean;
  /** Option 60 is PXEClient, which includes iPXE. */
  readonly pxe: boolean;
  /** No option 53. BOOTP clients do not identify themselves, so loader `none` may still be a boot ROM. */
  readonly bootp: boolean;
  /** Codes of option 93 in the client's order; empty if the client sent none. */
  readonly architectures: readonly number[];
  /** Option 60. */
  readonly vendorClass?: string;
  /** Option 97 in wire order. Some firmware byte-swaps the first three groups, so lookups must try both orders. */
  readonly uuid?: string;
  /** Features that this iPXE was built with, e.g. `http`, `bzimage`, `efi`; empty for other loaders. */
  readonly features: ReadonlySet<string>;
  /** Version of iPXE from option 175, e.g. `1.0.0`. */
  readonly ipxeVersion?: string;
}

/** For building objects by assignment: a spread per optional field costs more than the rest of parsing a request. */
export type Writable<T> = { -readonly [Key in keyof T]: T[Key] };

/**
 * Firmware by IANA "Processor Architecture Types" code. Both 7 and 9 mean x86-64: RFC 4578's errata swapped them, and
 * ROMs send either.
 */
const firmwareByArchitecture: ReadonlyMap<number, Firmware> = new Map([
  [0, 'bios'],
  [6, 'efi-ia32'],
  [7, 'efi-x64'],
  [9, 'efi-x64'],
  [10, 'efi-arm32'],
  [11, 'efi-arm64'],
  [12, 'powerpc'],
  [13, 'powerpc'],
  [14, 'powerpc'],
  [15, 'efi-ia32'],
  [16, 'efi-x64'],
  [17, 'efi-x64'],
  [18, 'efi-arm32'],
  [19, 'efi-arm64'],
  [20, 'bios'],
  [21, 'uboot-arm32'],
  [22, 'uboot-arm64'],
  [23, 'uboot-arm32'],
  [24, 'uboot-arm64'],
  [25, 'efi-riscv32'],
  [26, 'efi-riscv32'],
  [27, 'efi-riscv64'],
  [28, 'efi-riscv64'],
  [31, 's390'],
  [32, 's390'],
  [37, 'efi-loong32'],
  [38, 'efi-loong32'],
  [39, 'efi-loong64'],
  [40, 'efi-loong64'],
  [41, 'rpi'],
]);

/** The Raspberry Pi boot ROM sends the same option 60 as a PC BIOS. Only the MAC address distinguishes them. */
const raspberryPiClass = 'PXEClient:Arch:00000:UNDI:002001';
const raspberryPiVendors: ReadonlySet<number> = new Set([0xb827eb, 0xdca632, 0xe45f01, 0x28cdc1, 0xd83add, 0x2ccf67]);

/** Sub-options of 175 that list iPXE's compiled-in features (features.h). */
const ipxeFeatures: ReadonlyMap<number, string> = new Map([
  [0x10, 'pxe-extensions'],
  [0x11, 'iscsi'],
  [0x12, 'aoe'],
  [0x13, 'http'],
  [0x14, 'https'],
  [0x15, 'tftp'],
  [0x16, 'ftp'],
  [0x17, 'dns'],
  [0x18, 'bzimage'],
  [0x19, 'multiboot'],
  [0x1a, 'slam'],
  [0x1b, 'srp'],
  [0x20, 'nbi'],
  [0x21, 'pxe'],
  [0x22, 'elf'],
  [0x23, 'comboot'],
  [0x24, 'efi'],
  [0x25, 'fcoe'],
  [0x26, 'vlan'],
  [0x27, 'menu'],
  [0x28, 'sdi'],
  [0x29, 'nfs'],
]);

const ipxeVersionTag = 0xeb;
/**
 * Sub-option 176 of 175. The value 1 tells iPXE that no proxyDHCP offer will follow, which saves the 2 s that iPXE
 * waits for one.
 */
export const ipxeNoProxyTag = 0xb0;

/**
 * Option 128: E4 "Eth" and version 0.0. Etherboot ignores its options (129 to 192) unless the reply includes this one.
 */
export const etherbootMagic: Buffer = Buffer.from([0xe4, 0x45, 0x74, 0x68, 0, 0]);
/**
 * NIC sub-option of option 150 (177 is the architecture). Nothing else distinguishes Etherboot built with
 * PXE_DHCP_STRICT from a PXE ROM.
 */
const etherbootNicTag = 175;

const noFeatures: ReadonlySet<string> = new Set();
const noParts: ReadonlyMap<number, Buffer> = new Map();

/** Classifies the client. Never throws; malformed options are parsed as far as possible. */
export function bootClient(packet: DhcpPacket): BootClient {
  const { options } = packet;
  const vendorClass = readText(options, option.vendorClass);
  const architectures = readU16s(options, option.clientArchitecture) ?? [];
  const uuid = uuidOf(options.get(option.clientUuid));
  const loader = loaderOf(options, vendorClass);
  const container = loader === 'ipxe' ? options.get(option.ipxe) : undefined;
  const encapsulated = container === undefined ? noParts : subOptions(container);
  const version = encapsulated.get(ipxeVersionTag);
  const client: Writable<BootClient> = {
    firmware: isRaspberryPi(packet, vendorClass) ? 'rpi' : firmwareOf(architectures, vendorClass),
    loader,
    http: vendorClass?.startsWith('HTTPClient') ?? false,
    pxe: vendorClass?.startsWith('PXEClient') ?? false,
    bootp: !options.has(option.messageType),
    architectures,
    features: container === undefined ? noFeatures : featuresOf(encapsulated),
  };
  if (vendorClass !== undefined) client.vendorClass = vendorClass;
  if (loader === 'ipxe' && userClasses(options.get(option.userClass)).includes('gPXE')) client.gpxe = true;
  if (uuid !== undefined) client.uuid = uuid;
  if (version !== undefined) client.ipxeVersion = version.join('.');
  return client;
}

/** Uses the first known code (RFC 4578 2.1 allows several). Clients that predate option 93 are PC BIOS or U-Boot. */
function firmwareOf(architectures: readonly number[], vendorClass = ''): Firmware {
  for (const code of architectures) {
    const firmware = firmwareByArchitecture.get(code);
    if (firmware !== undefined) return firmware;
  }
  // Trust U-Boot's vendor class: before codes 21 to 24 were assigned, it sent 0x100 for every ARM CPU.
  if (isUboot(vendorClass))
    return /armv8/i.test(vendorClass) ? 'uboot-arm64' : /arm/i.test(vendorClass) ? 'uboot-arm32' : 'other';
  return architectures.length === 0 ? 'bios' : 'other';
}

function isRaspberryPi({ htype, chaddr }: DhcpPacket, vendorClass: string | undefined): boolean {
  return (
    htype === 1 &&
    chaddr.length === 6 &&
    vendorClass === raspberryPiClass &&
    raspberryPiVendors.has(chaddr.readUIntBE(0, 3))
  );
}

/** Recognises U-Boot's vendor classes (CONFIG_BOOTP_VCI_STRING): `U-Boot.armv8`, `U-boot.armv7`, `U-Boot`. */
function isUboot(vendorClass: string): boolean {
  return /^u-boot/i.test(vendorClass);
}

function loaderOf(options: Options, vendorClass = ''): Loader {
  // Etherboot is tried first, because it sends an option 175 too.
  if (vendorClass.startsWith('Etherboot') || hasEtherbootMark(options)) return 'etherboot';
  // iPXE's option 60 is also PXEClient. Mistaking it for a ROM would chainload iPXE forever.
  const classes = userClasses(options.get(option.userClass));
  if (classes.includes('iPXE') || classes.includes('gPXE') || options.has(option.ipxe)) return 'ipxe';
  if (vendorClass.startsWith('PXEClient') || vendorClass.startsWith('HTTPClient')) return 'rom';
  return isUboot(vendorClass) ? 'uboot' : 'none';
}

function hasEtherbootMark(options: Options): boolean {
  const magic = options.get(option.etherbootMagic);
  if (magic?.subarray(0, 4).equals(etherbootMagic.subarray(0, 4)) === true) return true;
  const container = options.get(option.tftpServers);
  // For GRUB and Cisco, option 150 lists addresses; Etherboot's starts with the NIC sub-option.
  return container !== undefined && container[0] === etherbootNicTag && subOptions(container).has(etherbootNicTag);
}

const noClasses: readonly string[] = [];

/**
 * Parses option 77. RFC 3004 requires a length prefix per class, which iPXE omits, so both interpretations are
 * returned.
 */
function userClasses(value: Buffer | undefined): readonly string[] {
  if (value === undefined || value.length === 0) return noClasses;
  const raw = value.toString('latin1').replace(/\0+$/, '');
  const listed: string[] = [];
  for (let at = 0; at < value.length;) {
    const length = value[at] ?? 0;
    if (length === 0 || at + 1 + length > value.length) return [raw];
    listed.push(value.toString('latin1', at + 1, at + 1 + length));
    at += 1 + length;
  }
  return [...listed, raw];
}

function featuresOf(encapsulated: ReadonlyMap<number, Buffer>): ReadonlySet<string> {
  const features = new Set<string>();
  for (const [tag, value] of encapsulated) {
    const name = ipxeFeatures.get(tag);
    if (name !== undefined && value.some((byte) => byte !== 0)) features.add(name);
  }
  return features;
}

const noUuid = '0'.repeat(32);
const erasedUuid = 'f'.repeat(32);

/** Parses option 97 (type 0, 16 bytes). Ignores all zeros and all ones, which boards without a UUID send. */
function uuidOf(value: Buffer | undefined): string | undefined {
  if (value === undefined || value.length !== 17 || value[0] !== 0) return undefined;
  const hex = value.toString('hex', 1);
  if (hex === noUuid || hex === erasedUuid) return undefined;
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`;
}

/** Returns true for farm's initramfs, however it was booted. */
export function isInitramfs(client: Pick<BootClient, 'vendorClass'>): boolean {
  return client.vendorClass === 'farm-initramfs' || startsFromMedium(client);
}

/** Detects farm's initramfs on a full-image medium. Like a ROM's, its request marks the start of a boot. */
export function startsFromMedium({ vendorClass }: Pick<BootClient, 'vendorClass'>): boolean {
  return vendorClass === 'farm-medium';
}
