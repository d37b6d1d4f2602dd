// Describes an image on disk, `<images>/<name>/<version>/`, which never changes, and reads its manifest.json.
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

export interface ImageManifest {
  readonly name: string;
  /** Version of this file's layout. */
  readonly format: 1;
  readonly suite: string;
  /** The version of which commands in an image made this one; undefined if the image was built or imported. */
  readonly from?: string;
  /** Seconds since 1970; no time in the image is later. */
  readonly epoch: number;
  readonly kernel: { readonly release: string; readonly package: string; readonly packageVersion: string };
  /** The container image that was imported, with its digest. */
  readonly origin?: string | undefined;
  /** Every other file of the image, by path; the version is computed from them. */
  readonly contents: Readonly<Record<string, FileContent>>;
  readonly root: { readonly paths: number; readonly bytes: number };
  readonly initramfs: {
    /** Number of modules that it carries. */
    readonly modules: number;
    /** Memory that it takes on the node until the root is mounted. */
    readonly unpackedBytes: number;
    /** Classes by which the modules were chosen. Images of earlier farms lack this field and the next. */
    readonly choice?: ModuleChoice;
    /** Modules whose network cards do not work, because the root has no firmware for them. */
    readonly lacksFirmware?: readonly string[];
  };
  /** Version of each package in the root. */
  readonly packages: Readonly<Record<string, string>>;
  /** Version of each package that kernel, initramfs and loaders come from. */
  readonly bootPackages: Readonly<Record<string, string>>;
  /** Paths whose file capabilities or ACLs are missing in a root by NFSv3; root.squashfs has the capabilities. */
  readonly lostAttributes: readonly string[];
}

/** Name of the file that has the whole root, for nodes that keep their root in memory. */
export const squashfsFile = 'root.squashfs';

export interface BuiltImage {
  readonly name: string;
  /** Twelve hex digits. */
  readonly version: string;
  /**
   * Directory of the version, `<images>/<name>/<version>`: root/, root.mtree, root.squashfs, kernel, initramfs, loaders/, manifest.json, and NAME.sig beside
   * each signed file.
   */
  readonly directory: string;
  readonly manifest: ImageManifest;
}

/** Computes the version from the contents: twelve hex digits, or 48 bits, so that two of a site's images never share them by chance. */
export function versionOf(contents: ImageManifest['contents']): string {
  const lines = Object.entries(contents).map(([name, { sha256 }]) => `${sha256}  ${name}\n`);
  return createHash('sha256').update(lines.join('')).digest('hex').slice(0, 12);
}

/** Reads manifest.json of the version in `directory`; undefined if there is none, or if a part is missing that every image has. */
export function readManifest(directory: string): ImageManifest | undefined {
  try {
    const value: unknown = JSON.parse(readFileSync(join(directory, 'manifest.json'), 'utf8'));
    return isManifest(value) ? value : undefined;
  } catch (error) {
    if (error instanceof SyntaxError || systemCode(error) === 'ENOENT') return undefined;
    throw error;
  }
}

function isManifest(value: unknown): value is ImageManifest {
  const has = (object: unknown, ...keys: readonly string[]): boolean => typeof object === 'object' && object !== null && keys.every((key) => key in object);
  if (!has(value, 'contents', 'root', 'kernel', 'packages', 'bootPackages')) return false;
  const { contents, root, kernel, packages, bootPackages } = value as Readonly<Record<string, unknown>>;
  const files = typeof contents === 'object' && contents !== null ? Object.values(contents) : [undefined];
  return files.every((file) => has(file, 'sha256', 'size')) && has(root, 'bytes') && has(kernel, 'release') && has(packages) && has(bootPackages);
}

/** An image whose current version nodes cannot boot. */
export interface DamagedImage {
  readonly image: string;
  readonly error: string;
  readonly hint: string;
}
