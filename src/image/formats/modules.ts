// Selects the initramfs kernel modules by class, including their dependencies (modules.dep(5)).
import { FarmError } from '../../base/errors.ts';

/** A kernel's depmod and modules.builtin tables. */
export interface ModuleIndex {
  /** Each module's dependencies. Keys and values are paths under lib/modules/RELEASE. */
  readonly needs: ReadonlyMap<string, readonly string[]>;
  /** Paths by module name, normalized to underscores. */
  readonly paths: ReadonlyMap<string, string>;
  readonly builtin: ReadonlySet<string>;
  /** Optional modules that a module needs first (`softdep … pre:`) or loads itself (`weakdep`), by module name. */
  readonly helpers: ReadonlyMap<string, readonly string[]>;
  /** Aliases in the order of the file: pattern and module name. */
  readonly aliases: readonly (readonly [string, string])[];
}

interface ModuleClass {
  /** Include every module in these directories. */
  readonly directories: readonly string[];
  /** Include every module with these name prefixes. */
  readonly prefixes?: readonly string[];
  /** Modules that may be missing, depending on the kernel configuration. */
  readonly optional: readonly string[];
  /** Must exist, as modules or built in. */
  readonly required: readonly string[];
}

/** NIC drivers load these on demand, by the id of their PHY. */
const phyDrivers = ['kernel/drivers/net/phy', 'kernel/drivers/net/mdio'];
const usbControllers = 'kernel/drivers/usb/host';

/** Classes that a recipe may list under `modules`. */
export const moduleClasses = {
  ethernet: {
    directories: ['kernel/drivers/net/ethernet', ...phyDrivers],
    optional: [],
    required: ['af_packet'],
  },
  /** Virtual NICs: KVM, VMware, Hyper-V, Xen. */
  virtual: {
    directories: [],
    optional: ['virtio_pci', 'virtio_net', 'virtio_mmio', 'vmxnet3', 'hv_netvsc', 'pci_hyperv', 'xen_netfront'],
    required: [],
  },
  'usb-ethernet': {
    directories: ['kernel/drivers/net/usb', usbControllers, ...phyDrivers],
    optional: [],
    required: [],
  },
  /** Keyboards, for the shell on the console. */
  keyboard: {
    directories: [usbControllers],
    optional: ['i8042', 'atkbd', 'hid_generic', 'usbhid'],
    required: [],
  },
  nfs: { directories: [], optional: [], required: ['nfs', 'nfsv3', 'sunrpc'] },
  overlay: { directories: [], optional: [], required: ['overlay'] },
  squashfs: { directories: [], optional: ['nbd'], required: ['squashfs', 'loop'] },
  /** Disk and file system drivers, for `farm boot NODE reinstall` and boot media. */
  disk: {
    directories: [],
    prefixes: ['pata_'],
    optional: [
      'ahci',
      'ata_piix',
      'nvme',
      'sd_mod',
      'virtio_blk',
      'virtio_scsi',
      'usb_storage',
      'ext4',
      'vfat',
      'nls_ascii',
      'nls_cp437',
      'sr_mod',
      'uas',
      'isofs',
    ],
    required: [],
  },
} as const satisfies Record<string, ModuleClass>;

export type ModuleClassName = keyof typeof moduleClasses;

/** Classes of modules, or every module that the kernel has. */
export type ModuleChoice = 'all' | readonly ModuleClassName[];

/** Maps `kernel/fs/nfs/nfs-v3.ko.xz` to `nfs_v3`; the kernel treats `-` and `_` alike. */
export function moduleName(path: string): string {
  return path
    .slice(path.lastIndexOf('/') + 1)
    .replace(/\.ko(\.(xz|zst|gz))?$/, '')
    .replaceAll('-', '_');
}

/** Reads the tables modules.dep, modules.builtin and so on. Unknown lines are ignored, as modprobe does. */
export function readModuleIndex(files: {
  readonly dep: string;
  readonly builtin: string;
  readonly softdep: string;
  readonly weakdep?: string | undefined;
  readonly alias: string;
}): ModuleIndex {
  const needs = new Map<string, readonly string[]>();
  for (const line of files.dep.split('\n')) {
    const colon = line.indexOf(':');
    if (colon > 0) needs.set(line.slice(0, colon), splitWords(line.slice(colon + 1)));
  }
  const helpers = new Map<string, string[]>();
  const addHelpers = (name: string, names: readonly string[]): void => {
    helpers.getOrInsert(moduleName(name), []).push(...names.map(moduleName));
  };
  for (const [keyword, name, ...rest] of (files.weakdep ?? '').split('\n').map(splitWords))
    if (keyword === 'weakdep' && name !== undefined) addHelpers(name, rest);
  for (const [keyword, name, ...rest] of files.softdep.split('\n').map(splitWords)) {
    if (keyword !== 'softdep' || name === undefined || !rest.includes('pre:')) continue;
    const post = rest.indexOf('post:');
    const pre = rest.slice(rest.indexOf('pre:') + 1, post > rest.indexOf('pre:') ? post : undefined);
    addHelpers(name, pre);
  }
  const aliases: (readonly [string, string])[] = [];
  for (const [keyword, pattern, name] of files.alias.split('\n').map(splitWords)) {
    if (keyword === 'alias' && pattern !== undefined && name !== undefined) aliases.push([pattern, moduleName(name)]);
  }
  return {
    needs,
    paths: new Map(needs.keys().map((path) => [moduleName(path), path])),
    builtin: new Set(
      files.builtin
        .split('\n')
        .filter((line) => line !== '')
        .map(moduleName),
    ),
    helpers,
    aliases,
  };
}

/** Drops modules whose file is missing, such as dangling `weak-updates` links. */
export function withoutMissingModules(index: ModuleIndex, isMissing: (path: string) => boolean): ModuleIndex {
  const lost = new Set(index.needs.keys().filter(isMissing));
  if (lost.size === 0) return index;
  const needs = new Map(
    [...index.needs].flatMap(([path, wanted]) =>
      lost.has(path) ? [] : [[path, wanted.filter((each) => !lost.has(each))] as const],
    ),
  );
  return { ...index, needs, paths: new Map([...index.paths].filter(([, path]) => !lost.has(path))) };
}

function splitWords(text: string): string[] {
  return text.split(/\s+/).filter((word) => word !== '');
}

/**
 * Returns the paths of all modules of the chosen classes with everything they need, sorted. Throws `FarmError`
 * `image.module` if the kernel lacks a required one.
 */
export function selectModules(index: ModuleIndex, choice: ModuleChoice, extraPaths: readonly string[] = []): string[] {
  if (choice === 'all') return [...index.needs.keys()].sort();
  const chosen = new Set<string>();
  // Every image can boot in a sealed farm and through a bond, if its kernel can.
  const worklist = [
    ...choice.flatMap((name) => membersOf(index, name)),
    ...pathOf(index, 'wireguard'),
    ...pathOf(index, 'bonding'),
  ];
  worklist.push(...extraPaths);
  for (let path = worklist.pop(); path !== undefined; path = worklist.pop()) {
    if (chosen.has(path)) continue;
    chosen.add(path);
    worklist.push(...(index.needs.get(path) ?? []));
    for (const name of index.helpers.get(moduleName(path)) ?? []) worklist.push(...providersOf(index, name));
  }
  return [...chosen].sort();
}

function membersOf(index: ModuleIndex, name: ModuleClassName): string[] {
  const { directories, prefixes = [], optional, required }: ModuleClass = moduleClasses[name];
  const missing = required.find((module) => !index.paths.has(module) && !index.builtin.has(module));
  if (missing !== undefined) {
    throw new FarmError(
      'image.module',
      `the kernel has no module ${missing}, which "modules: ${name}" needs`,
      "name another kernel package in the recipe, or install the kernel's remaining modules in the root, e.g. the package kernel-modules",
    );
  }
  const below = [...index.needs.keys()].filter((path) =>
    directories.some((directory) => path.startsWith(`${directory}/`)),
  );
  const prefixed = [...index.paths]
    .filter(([module]) => prefixes.some((prefix) => module.startsWith(prefix)))
    .map(([, path]) => path);
  return [...below, ...prefixed, ...[...optional, ...required].flatMap((module) => pathOf(index, module))];
}

/**
 * Returns the modules that a soft dependency names. It may be an alias: `crc32c` stands for crc32c_generic and
 * crc32c_intel (modprobe.d(5)).
 */
function providersOf(index: ModuleIndex, name: string): string[] {
  const aliased = index.aliases.filter(([alias]) => alias.replaceAll('-', '_') === name).map(([, module]) => module);
  return [name, ...aliased].flatMap((module) => pathOf(index, module));
}

function pathOf(index: ModuleIndex, module: string): string[] {
  const path = index.paths.get(module);
  return path === undefined ? [] : [path];
}

/** Strips the compression suffix, as in the initramfs. */
export function plainModulePath(path: string): string {
  return path.replace(/(\.ko)\.(xz|zst|gz)$/, '$1');
}

/** Formats modules.dep for the chosen modules, which already include their dependencies. */
export function formatModulesDep(index: ModuleIndex, chosen: readonly string[]): string {
  return chosen
    .map(
      (path) => `${[`${plainModulePath(path)}:`, ...(index.needs.get(path) ?? []).map(plainModulePath)].join(' ')}\n`,
    )
    .join('');
}

/**
 * Writes modules.alias for the chosen modules alone. Of several drivers for a device, the one that loads first gets it.
 * kmod begins with the first in the file and busybox with the last, so the order is reversed. A driver that was added to
 * the image is there to replace the kernel's, so it comes last.
 */
export function formatModulesAlias(index: ModuleIndex, chosen: readonly string[]): string {
  const names = new Set(chosen.map(moduleName));
  const isAdded = (name: string): number => Number(index.paths.get(name)?.startsWith('kernel/') === false);
  return index.aliases
    .filter(([, name]) => names.has(name))
    .reverse()
    .sort(([, one], [, other]) => isAdded(one) - isAdded(other))
    .map(([pattern, name]) => `alias ${pattern} ${name}\n`)
    .join('');
}
