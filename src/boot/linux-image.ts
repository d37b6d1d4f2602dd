// Reads and fills in the header of an x86 Linux kernel (bzImage): Documentation/arch/x86/boot.rst.
// Memtest86+ has such a header too.
import { WireError } from '../base/errors.ts';

export interface LinuxImage {
  /** Bytes of boot sector and real-mode setup; the protected-mode kernel is the rest of the file. */
  readonly setupBytes: number;
  /** Version of the boot protocol, e.g. 0x020f. */
  readonly protocol: number;
  /**
   * `pref_address` and `init_size`: the preferred load address, and the bytes needed there until the kernel reads its
   * memory map.
   */
  readonly preferredAddress: number;
  readonly initSize: number;
  /** Highest address the initramfs may occupy. */
  readonly initramfsMax: number;
  /** Longest command line, without the NUL. */
  readonly commandLineMax: number;
}

const linuxHeaderBytes = 0x268;
/**
 * The oldest supported boot protocol. Linux 2.6.31 (2009) added `pref_address` and `init_size`, which are needed to
 * place an initramfs.
 */
const minBootProtocol = 0x020a;
/** Bit 0 of `loadflags`: the protected-mode part is loaded at 1 MiB. */
const loadedHigh = 1;

/** Reads the header. Throws `WireError` `linux.short`, `linux.magic`, `linux.old`. */
export function readLinuxImage(file: Buffer): LinuxImage {
  if (file.length < linuxHeaderBytes)
    throw new WireError('linux.short', file.length, `a kernel's header has ${linuxHeaderBytes} bytes`);
  if (file.readUInt16LE(0x1fe) !== 0xaa55 || file.toString('latin1', 0x202, 0x206) !== 'HdrS') {
    throw new WireError('linux.magic', 0x202, 'not an x86 Linux kernel: "HdrS" is missing');
  }
  const protocol = file.readUInt16LE(0x206);
  if (protocol < minBootProtocol || (file.readUInt8(0x211) & loadedHigh) === 0) {
    throw new WireError(
      'linux.old',
      0x206,
      `boot protocol ${protocol >> 8}.${protocol & 255} is older than Linux 2.6.31`,
    );
  }
  return {
    setupBytes: ((file.readUInt8(0x1f1) || 4) + 1) * 512, // the value 0 stands for 4
    protocol,
    preferredAddress: Number(file.readBigUInt64LE(0x258)),
    initSize: file.readUInt32LE(0x260),
    initramfsMax: file.readUInt32LE(0x22c),
    commandLineMax: file.readUInt32LE(0x238),
  };
}

/** Header fields set by the boot loader. Addresses are linear; `heapEnd` is an offset into the setup segment. */
export interface LoaderFields {
  readonly commandLine: number;
  readonly heapEnd: number;
  readonly initramfs: { readonly address: number; readonly bytes: number } | undefined;
}

/** The protocol requires this gap between the heap pointer and the end of the stack/heap segment. */
const heapMargin = 0x200;
const canUseHeap = 0x80;
const otherLoader = 0xff;
const normalVideo = 0xffff;

/** Returns a copy of the setup with these fields filled in. */
export function withLoaderFields(setup: Buffer, fields: LoaderFields): Buffer {
  const bytes = Buffer.from(setup);
  bytes.writeUInt16LE(normalVideo, 0x1fa);
  bytes.writeUInt8(otherLoader, 0x210);
  bytes.writeUInt8(bytes.readUInt8(0x211) | canUseHeap, 0x211);
  bytes.writeUInt32LE(fields.initramfs?.address ?? 0, 0x218);
  bytes.writeUInt32LE(fields.initramfs?.bytes ?? 0, 0x21c);
  bytes.writeUInt16LE(fields.heapEnd - heapMargin, 0x224);
  bytes.writeUInt32LE(fields.commandLine, 0x228);
  return bytes;
}
