// Mounts this node's real tree on /mfs/N, with the mounts that other nodes see. Later mounts reach it by propagation
// (mount_namespaces(7)). Self-contained jobs bind /mfs without it, and go through the agent as on any other node.
import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { dirname, join, relative } from 'node:path';
import { errorMessage, systemCode } from '../../base/errors.ts';
import type { Log } from '../../base/log.ts';
import { perlProgram } from '../../base/perl/perl.ts';
import { run } from '../../base/processes.ts';
import { every } from '../ticks.ts';
import { unmount } from './loopback-mount.ts';
import helper from './mfs-own-tree.pl' with { type: 'text' };
import { parseSharedPaths, sharedPathsFile } from './shared-paths.ts';
import { parseMounts, type ShownMount, shownMounts } from './shown-mounts.ts';

/** A new mount that other nodes see as empty shows its contents for this long. */
const checkIntervalMs = 5000;
const helperTimeoutMs = 30_000;

interface OwnTreeOptions {
  /** `/` */
  readonly top: string;
  /** `/mfs/N` */
  readonly at: string;
  readonly log: Log;
}

export class OwnTree {
  private readonly options: OwnTreeOptions;
  private readonly stopChecking: () => void;
  private mountinfo = '';
  private updating: Promise<void> | undefined;

  /** Binds the tree as soon as /mfs is mounted. Unmounting /mfs removes it. */
  constructor(options: OwnTreeOptions) {
    this.options = options;
    this.stopChecking = every(checkIntervalMs, () => void this.check());
    void this.check();
  }

  /** Deals with changes of the mount table, unless that is under way. */
  check(): Promise<void> {
    const { at, log } = this.options;
    this.updating ??= this.update()
      .catch((error: unknown) => log('warn', 'mfs.not-updated', { at, reason: errorMessage(error) }))
      .finally(() => {
        this.updating = undefined;
      });
    return this.updating;
  }

  async close(): Promise<void> {
    this.stopChecking();
    await this.updating;
  }

  private async update(): Promise<void> {
    const { top, at } = this.options;
    const mountinfo = readFileSync('/proc/self/mountinfo', 'latin1');
    if (mountinfo === this.mountinfo) return;
    this.mountinfo = mountinfo;
    const mounts = parseMounts(mountinfo);
    const isMounted = (path: string): boolean => mounts.some((mount) => mount.at === path);
    if (!isMounted(dirname(at))) return;
    const shared = parseSharedPaths(await readSharedPaths(top), () => {}); // the files thread reports invalid lines
    const original = shownMounts(mounts, top, shared);
    if (!isMounted(at)) return this.bind(original);
    const copy = shownMounts(mounts, at, shared);
    const copied = new Set(copy.map((mount) => relative(at, mount.at)));
    // A mount does not propagate while the copy is being attached, nor from below a private mount.
    if (original.some((mount) => mount.content === 'files' && !copied.has(relative(top, mount.at)))) {
      await unmount(at);
      await this.bind(original);
    } else if (copy.some(({ content }) => content === 'nothing')) await runHelper(['hide'], copy);
  }

  private async bind(original: readonly ShownMount[]): Promise<void> {
    const { top, at } = this.options;
    const unshared = original.find(({ content, isShared }) => content === 'files' && !isShared);
    if (unshared !== undefined) return this.giveUp(`${unshared.at} is not a shared mount`);
    await runHelper(['bind', top, at], original).catch((error: unknown) => this.giveUp(errorMessage(error)));
  }

  /** /mfs/N is then served by the agent. */
  private giveUp(reason: string): void {
    const { at, log } = this.options;
    this.stopChecking();
    log('info', 'mfs.not-bound', { at, reason });
  }
}

async function runHelper(args: readonly string[], shown: readonly ShownMount[]): Promise<void> {
  const hidden = shown.filter(({ content }) => content === 'nothing').map(({ at }) => at);
  await run('perl', ['-e', perlProgram(helper), '--', ...args], {
    input: Buffer.from(hidden.join('\0'), 'latin1'),
    signal: AbortSignal.timeout(helperTimeoutMs),
  });
}

function readSharedPaths(top: string): Promise<string> {
  return readFile(join(top, sharedPathsFile), 'latin1').catch((error: unknown) => {
    if (systemCode(error) !== 'ENOENT') throw error;
    return '';
  });
}
