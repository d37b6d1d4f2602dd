// Describes an immutable image version, `<images>/<name>/<version>/`, and reads its manifest.json.
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { systemCode } from '../base/errors.ts';
import type { ModuleChoice } from './formats/modules.ts';

interface FileContent {
  /** SHA-256 of the file, 64 hex digits. */
  readonly sha256: string;
  readonly size: number;
}

/** The `format` of a version that has today's initramfs, and the runtime if it starts the agent. */
export const manifestFormat = 2;

export interface InitramfsFacts {
  /** Number of kernel modules included. */
  readonly modules: number;
  /** Memory used on the node until the root is mounted. */
  readonly unpackedBytes: number;
  /** Module classes included. */
  readonly choice: ModuleChoice;
  /** Drivers that name firmware, and have none. */
  readonly lacksFirmware: readonly string[];
  /** The lines of the root's modprobe.d that it applies. */
  readonly modprobe: readonly string[];
  /** True if it has farm-pack. */
  readonly usesPeers: boolean;
  /** True if it can mount a streamed root. */
  readonly streamsRoot: boolean;
  /** True if it can open the tunnel of a sealed farm. */
  readonly opensTunnel: boolean;
  /** True if it can put the boot NIC into a bond. */
  readonly makesBond: boolean;
}

/** A version with a lower format is outdated, and need not describe its initramfs. `farm image update` renews it. */
export type InitramfsPart =
  | { readonly format: typeof manifestFormat; readonly initramfs: InitramfsFacts }
  | { readonly format: 1; readonly initramfs: Partial<InitramfsFacts> };

export type ImageManifest = RootPart &
  InitramfsPart & {
    /** Every other file of the image, by path; the version is computed from them. */
    readonly contents: Readonly<Record<string, FileContent>>;
  };

export function isOutdated({ format }: Pick<ImageManifest, 'format'>): boolean {
  return format < manifestFormat;
}

/** Returns only these keys of a manifest, for a version that has the same initramfs. */
export function initramfsPartOf({ format, initramfs }: InitramfsPart): InitramfsPart {
  return format === manifestFormat ? { format, initramfs } : { format, initramfs };
}

/** All that a manifest says besides the checksums and the initramfs. */
export interface RootPart {
  readonly name: string;
  readonly suite: string;
  /** Parent version, if created by `farm image shell`, `exec` or `update`. */
  readonly from?: string;
  /** Upper bound on all timestamps in the image, in seconds since 1970. */
  readonly epoch: number;
  /** The version of the runtime's Node.js. Absent if it has none. */
  readonly nodejs?: string | undefined;
  readonly kernel: { readonly release: string; readonly package: string; readonly packageVersion: string };
  /** Kernel arguments that its nodes need, by their kind of root; `ram` is for streamed roots too. Absent if they need none. */
  readonly kernelArgs?: Readonly<Record<'nfs' | 'ram', readonly string[]>> | undefined;
  /** The container image that was imported, with its digest. */
  readonly origin?: string | undefined;
  readonly root: { readonly paths: number; readonly bytes: number };
  /** Version of each package in the root. */
  readonly packages: Readonly<Record<string, string>>;
  /** Versions of the packages that supply the kernel, initramfs and loaders. */
  readonly bootPackages: Readonly<Record<string, string>>;
  /** The files that loaders/ lacks. Absent if it has all. */
  readonly missingLoaders?: readonly string[] | undefined;
  /** Paths whose capabilities or ACLs are lost over NFSv3; root.squashfs keeps the capabilities. */
  readonly lostAttributes: readonly string[];
}

/** The packed root, for nodes that run from RAM. */
export const squashfsFile = 'root.squashfs';

/** The files that root.squashfs leaves out because they are closed. Only the server mounts it. */
export const closedSquashfsFile = 'closed.squashfs';

/** The files that a boot reads, for nodes with an NFS root. */
export const bootPackFile = 'boot.pack';

export interface BuiltImage {
  readonly name: string;
  /** Twelve hex digits. */
  readonly version: string;
  /**
   * Directory of the version, `<images>/<name>/<version>`: root/, root.mtree, root.squashfs, closed.squashfs,
   * boot.pack, kernel, initramfs and its parts, loaders/, manifest.json, NAME.pieces beside each file that nodes pass
   * on, and NAME.sig beside each signed file.
   */
  readonly directory: string;
  readonly manifest: ImageManifest;
}

/** Hashes the contents to 48 bits, enough to avoid accidental collisions at one site. */
export function versionOf(contents: ImageManifest['contents']): string {
  const lines = Object.entries(contents).map(([name, { sha256 }]) => `${sha256}  ${name}\n`);
  return createHash('sha256').update(lines.join('')).digest('hex').slice(0, 12);
}

/** Returns undefined if manifest.json is missing or invalid. */
export function readManifest(directory: string): ImageManifest | undefined {
  try {
    // biome-ignore lint/plugin/jsonParse: isManifest validates it
    const value: unknown = JSON.parse(readFileSync(join(directory, 'manifest.json'), 'utf8'));
    return isManifest(value) ? value : undefined;
  } catch (error) {
    if (error instanceof SyntaxError || systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

function isManifest(value: unknown): value is ImageManifest {
  const has = (object: unknown, ...keys: readonly string[]): boolean =>
    typeof object === 'object' && object !== null && keys.every((key) => key in object);
  if (!has(value, 'contents', 'root', 'kernel', 'packages', 'bootPackages')) return false;
  const { contents, root, kernel, packages, bootPackages } = value as Readonly<Record<string, unknown>>;
  const files = typeof contents === 'object' && contents !== null ? Object.values(contents) : [undefined];
  return (
    files.every((file) => has(file, 'sha256', 'size')) &&
    has(root, 'bytes') &&
    has(kernel, 'release') &&
    has(packages) &&
    has(bootPackages)
  );
}

/** An image whose current version is unbootable. */
export interface DamagedImage {
  readonly image: string;
  readonly error: string;
  readonly hint: string;
}
