// Gets a node's modprobe.d to the drivers in its initramfs. That has only the lines of the image that it was built
// from, so whatever an overlay changes goes on the kernel command line, where busybox and kmod both look.
import { readFileSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { unlessError } from '../base/errors.ts';
import { imagesDirectory } from '../config/directory.ts';
import { type Farm, type Node, tagClient } from '../config/farm.ts';
import {
  busyboxLine,
  isModprobeDirectory,
  type ModprobeFile,
  type ModprobeRule,
  modprobeRules,
  readModprobeFiles,
  textInRoot,
} from '../image/boot/modprobe-config.ts';
import { readManifest } from '../image/manifest.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { TagIndex } from '../vfs/tags/tag-index.ts';
import { parseTaggedName } from '../vfs/tags/tags.ts';
import type { ImageParts } from './image-parts.ts';
import type { ImageVersion } from './images.ts';

/** For these arguments and `kernel_args` together. The rest of Linux's 2,047 bytes is for farm's own. */
const maxArgumentBytes = 1200;

/** Needs no quotes in any loader's menu. */
const plainArgument = /^[\w.,:+/=@-]+$/;

/** Makes images/initramfs/init ignore the lines that it was built with. */
const skipArgument = 'farm.skip_modprobe_d';

export interface NodeModuleOptions {
  readonly kernelArgs: readonly string[];
  /** The rules for modules of the initramfs that have no effect there. */
  readonly ignored: readonly IgnoredRule[];
}

export interface IgnoredRule {
  readonly rule: ModprobeRule;
  /** `command`: busybox lacks it. `argument`: it cannot be a kernel argument. */
  readonly why: 'command' | 'argument';
}

interface ImageOptions {
  readonly root: string;
  readonly files: readonly ModprobeFile[];
  readonly builtIn: readonly string[];
}

interface Result {
  readonly overlay: readonly OverlayFile[];
  readonly version: ImageVersion;
  readonly options: NodeModuleOptions;
}

export class ModuleOptions {
  private readonly directory: string;
  private readonly parts: Pick<ImageParts, 'hasModule'>;
  private readonly images = new Map<ImageVersion, ImageOptions>();
  /** The files in each modprobe.d of an overlay. */
  private readonly overlays = new WeakMap<readonly OverlayFile[], ReadonlyMap<string, TagIndex<OverlayFile>>>();
  /** Every DHCP request of a node asks for its plan. */
  private readonly results = new WeakMap<Node, Result>();

  constructor(farmDirectory: string, parts: Pick<ImageParts, 'hasModule'>) {
    this.directory = imagesDirectory(farmDirectory);
    this.parts = parts;
  }

  of(farm: Farm, overlay: readonly OverlayFile[], node: Node, version: ImageVersion): NodeModuleOptions {
    const known = this.results.get(node);
    if (known?.overlay === overlay && known.version === version) return known.options;
    const options = this.compare(farm, overlay, node, version);
    this.results.set(node, { overlay, version, options });
    return options;
  }

  private compare(farm: Farm, overlay: readonly OverlayFile[], node: Node, version: ImageVersion): NodeModuleOptions {
    const { root, files, builtIn } = this.image(version);
    const own = this.overlayFiles(farm, overlay, node, root);
    // Without a list of its modules, any rule of an overlay may concern the initramfs.
    const mayConcern = (rule: ModprobeRule): boolean =>
      own.some(({ path }) => path === rule.path) || builtIn.includes(busyboxLine(rule) ?? '');
    const rules = modprobeRules([...own, ...files]).filter(
      (rule) => this.parts.hasModule(version, rule.module) ?? mayConcern(rule),
    );
    const lines = rules.map(busyboxLine);
    const keepsBuiltIn = builtIn.every((line) => lines.includes(line));
    const kernelArgs = keepsBuiltIn ? [] : [skipArgument];
    const ignored: IgnoredRule[] = [];
    for (const rule of rules) {
      const line = busyboxLine(rule);
      // Aliases are in modules.alias, which `skipArgument` leaves alone.
      const isBuiltIn = line !== undefined && builtIn.includes(line);
      if (isBuiltIn && (keepsBuiltIn || rule.command === 'alias')) continue;
      const args = argumentsOf(rule);
      const bytes = Buffer.byteLength([...node.profile.kernelArgs, ...kernelArgs, ...(args ?? [])].join(' '));
      if (args !== undefined && bytes <= maxArgumentBytes) kernelArgs.push(...args);
      else ignored.push({ rule, why: line === undefined ? 'command' : 'argument' });
    }
    return { kernelArgs, ignored };
  }

  private image(version: ImageVersion): ImageOptions {
    const known = this.images.get(version);
    if (known !== undefined) return known;
    const directory = join(this.directory, version);
    const root = join(directory, 'root');
    const image = { root, files: readModprobeFiles(root), builtIn: readManifest(directory)?.initramfs?.modprobe ?? [] };
    this.images.set(version, image);
    return image;
  }

  private overlayFiles(farm: Farm, overlay: readonly OverlayFile[], node: Node, root: string): ModprobeFile[] {
    const indexes = this.overlays.get(overlay) ?? indexOverlay(overlay);
    this.overlays.set(overlay, indexes);
    const client = tagClient(farm, node);
    return [...indexes].flatMap(([directory, index]) =>
      [...new Set(index.raw.keys().map((name) => parseTaggedName(name)?.plain ?? name))].flatMap((name) => {
        const file = index.resolve(name, client);
        return file === undefined ? [] : [{ path: `${directory}/${name}`, text: textOf(file, root) }];
      }),
    );
  }
}

function indexOverlay(overlay: readonly OverlayFile[]): Map<string, TagIndex<OverlayFile>> {
  const indexes = new Map<string, TagIndex<OverlayFile>>();
  for (const file of overlay) {
    const directory = dirname(file.path);
    if (!isModprobeDirectory(directory)) continue;
    const index = indexes.getOrInsertComputed(directory, () => new TagIndex<OverlayFile>());
    index.add(basename(file.path), file);
  }
  return indexes;
}

function textOf({ path, body }: OverlayFile, root: string): string {
  if (body.kind === 'symlink') return textInRoot(root, resolve('/', dirname(path), body.target));
  // A large file may have been deleted since the overlay was read, which is about to be read again.
  const bytes = body.kind === 'bytes' ? body.bytes : unlessError(['ENOENT'], () => readFileSync(body.path));
  return bytes?.toString('latin1') ?? '';
}

/** Returns undefined if a kernel command line cannot carry the rule. */
function argumentsOf({ command, module, words }: ModprobeRule): string[] | undefined {
  if (command !== 'options' && command !== 'blacklist') return undefined;
  // busybox skips an argument without a value, which to the kernel means true.
  const options = words.map((word) => `${module}.${word.includes('=') ? word : `${word}=1`}`);
  const args = command === 'blacklist' ? [`modprobe.blacklist=${module}`] : options;
  return args.every((arg) => plainArgument.test(arg)) ? args : undefined;
}
