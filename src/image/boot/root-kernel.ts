// Finds the kernels and their modules in a root file system, for any distribution's layout.
import { closeSync, openSync, readSync, statSync } from 'node:fs';
import { FarmError } from '../../base/errors.ts';
import { type RootFiles, resolveFileInRoot } from '../root/links.ts';
import { compareVersions } from '../versions.ts';

export interface RootKernel {
  readonly release: string;
  /** Path of the kernel in the root. */
  readonly path: string;
  /** Directory of the kernel's modules in the root. */
  readonly modules: string;
}

/** In order of preference. `release` is captured where the path contains it. */
const kernelPathPatterns: readonly RegExp[] = [
  // Debian, Ubuntu, Fedora, Rocky. On Alpine and Arch the suffix is a flavor (`lts`, `linux`), not a release.
  /^boot\/(?:vmlinuz|kernel)-(?<release>[^/]+)$/,
  /^boot\/[^/]+\/(?<release>[^/]+)\/linux$/, // kernel-install(8), Boot Loader Specification layout
  // Where Fedora, Rocky, openSUSE and Arch packages put the kernel; present even in containers.
  /^(?:usr\/)?lib\/modules\/(?<release>[^/]+)\/vmlinuz$/,
  /^boot\/(?:vmlinuz|bzImage|kernel)$/,
];

export function isKernelPath(path: string): boolean {
  return kernelPathPatterns.some((pattern) => pattern.test(path));
}

/** Reads the release embedded in a kernel file, if any. */
type ReleaseOf = (path: string) => string | undefined;

/** Returns the requested or newest kernel that has modules. Throws `FarmError` `image.kernel`. */
export function chooseKernel(files: RootFiles, wanted: string | undefined, releaseOf: ReleaseOf): RootKernel {
  const kernels = kernelsIn(files, releaseOf);
  const newestFirst = kernels.flatMap(({ modules, ...kernel }) =>
    modules === undefined ? [] : [{ ...kernel, modules }],
  );
  newestFirst.sort((a, b) => compareVersions(b.release, a.release));
  const chosen = newestFirst.find(({ release }) => wanted === undefined || release === wanted);
  if (chosen !== undefined) return chosen;
  if (kernels.length === 0) refuseModulesAlone(files);
  const bare = kernels.filter(({ modules }) => modules === undefined).map(({ release }) => release);
  const others = newestFirst.map(({ release }) => release);
  const hint =
    others.length === 0
      ? 'use the kernel of another image with --kernel-from IMAGE; or install a kernel in the root, with /lib/modules/RELEASE, and run depmod there'
      : `it has: ${others.join(', ')}`;
  throw new FarmError(
    'image.kernel',
    `the root has no kernel${wanted === undefined ? '' : ` ${wanted}`} with modules in /lib/modules${bare.length === 0 ? '' : `; these kernels have no modules: ${bare.join(', ')}`}`,
    hint,
  );
}

/** `--kernel-from` refuses a root that has the same modules, so it is not the first remedy here. */
function refuseModulesAlone(files: RootFiles): void {
  const pattern = /^(?:usr\/)?lib\/modules\/([^/]+)\/modules\.dep$/;
  const [release] = [...files].flatMap(([path]) => pattern.exec(path)?.[1] ?? []);
  if (release === undefined) return;
  throw new FarmError(
    'image.kernel',
    `the root has the modules of ${release}, but no kernel in /boot`,
    `copy that kernel to /boot/vmlinuz-${release} in the root; or remove /lib/modules/${release} from the root, and use --kernel-from IMAGE`,
  );
}

/** Lists each release once, at its preferred path. */
function kernelsIn(
  files: RootFiles,
  releaseOf: ReleaseOf,
): readonly (Omit<RootKernel, 'modules'> & { readonly modules: string | undefined })[] {
  const paths = [...files].filter(([path, { kind }]) => kind === 'file' && isKernelPath(path)).map(([path]) => path);
  const found = kernelPathPatterns.flatMap((pattern) =>
    paths.flatMap((path) => (pattern.test(path) ? [{ path, named: pattern.exec(path)?.groups?.['release'] }] : [])),
  );
  const kernels = new Map<string, Omit<RootKernel, 'modules'> & { readonly modules: string | undefined }>();
  for (const { path, named } of found) {
    const release = named !== undefined && modulesOf(files, named) !== undefined ? named : (releaseOf(path) ?? named);
    if (release !== undefined && !kernels.has(release))
      kernels.set(release, { release, path, modules: modulesOf(files, release) });
  }
  return [...kernels.values()];
}

function modulesOf(files: RootFiles, release: string): string | undefined {
  return [`usr/lib/modules/${release}`, `lib/modules/${release}`].find(
    (path) => files.get(`${path}/modules.dep`)?.kind === 'file',
  );
}

/**
 * Returns the release in the header of a kernel file, as in `uname -r`; undefined if there is none (Linux/x86 boot
 * protocol, kernel_version).
 */
export function releaseInKernel(file: string): string | undefined {
  const head = readKernelHead(file);
  if (head === undefined) return undefined;
  const at = head.readUInt16LE(0x20e);
  if (at === 0 || at + 0x200 >= head.length) return undefined;
  return /^[\w.+~-]{1,64}(?= |\0)/.exec(head.toString('latin1', at + 0x200, at + 0x300))?.[0];
}

/** Throws `image.kernel` if the file is shorter than its header says: setup_sects and syssize of the boot protocol. */
export function requireWholeKernel(rootDirectory: string, { path }: RootKernel): void {
  const file = `${rootDirectory}/${path}`;
  const head = readKernelHead(file);
  if (head === undefined) return;
  // syssize is rounded up to 16 bytes.
  const minBytes = 512 * (head.readUInt8(0x1f1) + 1) + 16 * (head.readUInt32LE(0x1f4) - 1);
  const { size } = statSync(file);
  if (size < minBytes)
    throw new FarmError(
      'image.kernel',
      `the kernel /${path} is cut off: it has ${size} bytes, and needs at least ${minBytes}`,
      'install the kernel in the root again, or copy the root again',
    );
}

/** Returns undefined if the file is no x86 kernel. */
function readKernelHead(file: string): Buffer | undefined {
  const head = Buffer.alloc(0x8000);
  const fd = openSync(file, 'r');
  try {
    readSync(fd, head, 0, head.length, 0);
  } finally {
    closeSync(fd);
  }
  return head.toString('latin1', 0x202, 0x206) === 'HdrS' ? head : undefined;
}

/** Returns a resolver from module paths to server files, following symlinks within the root (`weak-updates`). */
export function moduleFiles(
  files: RootFiles,
  rootDirectory: string,
  modules: string,
): (path: string) => string | undefined {
  return (path) => {
    const found = resolveFileInRoot(files, `${modules}/${path}`);
    return found === undefined ? undefined : `${rootDirectory}/${found}`;
  };
}
