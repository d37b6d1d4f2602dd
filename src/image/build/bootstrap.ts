// Runs mmdebstrap(1) to build a Debian or Ubuntu root file system as a tar stream. The kernel, loaders and busybox are
// in a staging directory of the same stream.

import { spawn } from 'node:child_process';
import { existsSync, statfsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import type { Readable } from 'node:stream';
import { FarmError } from '../../base/errors.ts';
import { canBuildImages, makeImageCommand } from '../../base/installed/packages.ts';
import { printable } from '../../base/printable.ts';
import { isInstalled, run } from '../../base/processes.ts';
import type { AccountId } from '../account-ids.ts';
import { withoutPasswords } from '../apt/ask-apt.ts';
import { hostMirror } from '../apt/host-mirror.ts';
import { aptPasswords, withoutLogin } from '../apt/passwords.ts';
import { aptProxyConfig } from '../apt/proxy.ts';
import { setsRecommends } from '../apt/recipe-settings.ts';
import { isDiskFullMessage, isSystemError } from '../failure.ts';
import { archivesOf, distributions, sourceLines } from '../mirror.ts';
import type { Recipe } from '../recipe.ts';
import { aptFailure } from './apt-failure.ts';
import { type BuildMode, rootNamespaces } from './build-mode.ts';
import { hookFailure, isReportLine } from './hook-failure.ts';
import { type AptSettings, prepareHooks } from './hooks.ts';
import { withoutInitrd } from './kernel-tools.ts';
import { localeArguments } from './locale-arguments.ts';
import { packageFailure } from './package-failure.ts';
import { minbasePattern, planPackages } from './package-plan.ts';
import { killStrayProcesses } from './stray-processes.ts';

/** mmdebstrap output that does not indicate progress. */
const uninteresting =
  /tempdir|signed-by|chosen format|chroot architecture|running (--\w+-|special )hook|^(done|success)/;

/** Begins a line with which a hook warns the user. */
const warningPrefix = 'farm-warning: ';

interface BootstrapOptions {
  readonly mode: BuildMode;
  readonly ids: readonly AccountId[];
  /**
   * mmdebstrap's TMPDIR; needs as much space as the root. Not used in a user namespace, where the files belong to other
   * uids.
   */
  readonly temporaryDirectory: string;
  readonly onProgress: (detail: string) => void;
  readonly onWarning: (message: string) => void;
  readonly signal: AbortSignal;
}

/** Throws `FarmError` `program.missing`. */
export async function requireMmdebstrap(): Promise<void> {
  if (!canBuildImages() && !isInstalled('mmdebstrap'))
    throw new FarmError(
      'program.missing',
      'building an image needs apt, which this server lacks',
      `import a root instead, with the file that \`farm image kit\` writes on a Debian machine: ${makeImageCommand()}`,
    );
  await run('mmdebstrap', ['--version']);
}

/**
 * Runs mmdebstrap and passes its tar to `consume`. Waits for it to exit, even on error or abort. Throws `FarmError`
 * `image.*`, `program.missing`, `program.failed`.
 */
export async function bootstrap<T>(
  recipe: Recipe,
  options: BootstrapOptions,
  consume: (tar: Readable) => Promise<T>,
): Promise<T> {
  // A busybox root lacks kmod, so the host must provide depmod.
  if (recipe.base === 'busybox') await run('depmod', ['--version'], { signal: options.signal });
  const { mode } = options;
  const isRoot = mode !== 'unshare';
  if (recipe.acceptsExpired)
    options.onWarning('the recipe has accept_expired: true, so the packages may be old and lack security fixes');
  const settings = await aptSettings(recipe, options);
  const withoutSecrets = withoutLogins(recipe);
  const hooks = prepareHooks(withoutSecrets, settings, options.ids, options.temporaryDirectory);
  const args = bootstrapArguments(withoutSecrets, settings, mode, hooks);
  const temporary = isRoot ? { TMPDIR: options.temporaryDirectory } : {};
  options.signal.throwIfAborted();
  // As root, an interrupted mmdebstrap leaks mounts of /dev/shm, /sys and others, so give it private namespaces
  // (unshare mode already has them). `detached`, because on failure it sends SIGHUP to its process group.
  const command = mode === 'root' ? ['unshare', ...rootNamespaces, 'mmdebstrap'] : ['mmdebstrap'];
  const child = spawn(command[0] ?? '', [...command.slice(1), ...args], {
    env: { ...process.env, ...temporary, ...withoutInitrd, SOURCE_DATE_EPOCH: String(recipe.epoch), LC_ALL: 'C.UTF-8' },
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
  });
  const { pid } = child;
  if (mode === 'chroot' && pid !== undefined)
    child.once('exit', () => killStrayProcesses(pid, options.temporaryDirectory));
  // SIGKILL is safe when all its files are in our directory; otherwise let it clean up.
  const stop = (): void => {
    if (pid !== undefined && child.exitCode === null && child.signalCode === null)
      process.kill(-pid, isRoot ? 'SIGKILL' : 'SIGTERM');
  };
  options.signal.addEventListener('abort', stop, { once: true });
  const stderrLines: string[] = [];
  const reportLines: string[] = [];
  let partial = '';
  let isFull = false;
  let lastOutputAt = performance.now();
  const diskCheckTimer = setInterval(() => {
    if (performance.now() - lastOutputAt < maxSilenceMs || hasFreeSpace(isRoot ? options.temporaryDirectory : tmpdir()))
      return;
    isFull = true;
    stop();
  }, diskCheckIntervalMs);
  child.stderr.setEncoding('utf8').on('data', (chunk: string) => {
    lastOutputAt = performance.now();
    const lines = (partial + chunk).split(/[\r\n]+/);
    partial = lines.pop() ?? '';
    for (const line of lines.map(withoutPasswords)) {
      const note = /^I: (.*)/.exec(line)?.[1];
      isFull ||= isDiskFullMessage(line); // appears long before the lines we retain
      if (line.startsWith(warningPrefix)) options.onWarning(printable(line.slice(warningPrefix.length)));
      else if (isReportLine(line)) reportLines.push(line);
      else if (note === undefined) stderrLines.push(line);
      else if (!uninteresting.test(note)) options.onProgress(note);
    }
    stderrLines.splice(0, Math.max(0, stderrLines.length - keptLines));
  });
  const ended = new Promise<string>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', (code, signal) => {
      clearInterval(diskCheckTimer);
      options.signal.removeEventListener('abort', stop);
      resolve(signal ?? String(code));
    });
  });
  const consumed = consume(child.stdout);
  consumed.catch(() => child.stdout.destroy()); // otherwise mmdebstrap would block on a full pipe
  const [result, status] = await Promise.allSettled([consumed, ended]);
  options.signal.throwIfAborted();
  if (status.status === 'rejected') throw status.reason;
  // A malformed tar may only be a symptom of mmdebstrap failing, but our own errors are the cause.
  if (result.status === 'rejected' && (result.reason instanceof FarmError || isSystemError(result.reason)))
    throw result.reason;
  if (status.value !== '0') {
    if (isFull) throw failure(args, status.value, [...stderrLines, 'No space left on device']);
    throw (
      hookFailure(reportLines, recipe) ??
      packageFailure(stderrLines, settings.plan) ??
      aptFailure(stderrLines, recipe.suite, settings.proxyConfig !== '') ??
      failure(args, status.value, stderrLines)
    );
  }
  if (result.status === 'rejected') throw result.reason;
  return result.value;
}

async function aptSettings(recipe: Recipe, options: BootstrapOptions): Promise<AptSettings> {
  const plan = await planPackages(recipe.packages, options.signal);
  const mirror = recipe.mirror ?? hostMirror(recipe.distribution);
  const urls = [...new Set([...archivesOf(recipe, mirror), ...recipe.repositories].map(({ url }) => url))];
  const proxyConfig = await aptProxyConfig({ ...options, urls });
  const passwords = await aptPasswords({ ...options, urls }, proxyConfig);
  return { mirror: withoutLogin(mirror), proxyConfig, passwords, plan };
}

/** These addresses become the image's sources, and arguments that ps(1) shows. */
function withoutLogins(recipe: Recipe): Recipe {
  const [mirror, updates, security] = [recipe.mirror, recipe.updates, recipe.security].map(
    (url) => url && withoutLogin(url),
  );
  const repositories = recipe.repositories.map((each) => ({ ...each, url: withoutLogin(each.url) }));
  return { ...recipe, mirror, updates, security, repositories };
}

function failure(args: readonly string[], status: string, stderrLines: readonly string[]): FarmError {
  const call = args.filter((arg) => !/^--\w+-hook=/.test(arg)).join(' ');
  return new FarmError(
    'program.failed',
    `mmdebstrap exited with ${status}:\n  ${stderrLines.slice(-quotedLines).join('\n  ')}`,
    `the call was: mmdebstrap ${call}`,
  );
}

/** Check the disk after this long without output: apt-get 2.6 can deadlock with its methods when it is full. */
const maxSilenceMs = 15_000;
const diskCheckIntervalMs = 5000;
const minFreeBytes = 2 ** 20;

function hasFreeSpace(directory: string): boolean {
  const { bavail, bsize } = statfsSync(directory);
  return bavail * bsize >= minFreeBytes;
}

/** Trailing stderr lines quoted on failure. */
const quotedLines = 20;

/** Trailing stderr lines that are searched for the cause. */
const keptLines = 200;

function bootstrapArguments(
  recipe: Recipe,
  { mirror, plan }: AptSettings,
  mode: BuildMode,
  hooks: readonly string[],
): string[] {
  const { base, suite } = recipe;
  // The image's own apt needs certificates to read such a repository later.
  const needsTls = base === 'packages' && recipe.repositories.some(({ url }) => url.startsWith('https:'));
  return [
    ...(mode === 'chroot' ? ['--mode=root', '--skip=chroot/mount'] : [`--mode=${mode}`]),
    ...variantArguments(recipe, plan.leftOut),
    '--format=tar',
    `--architectures=${plan.architectures.join(',')}`,
    `--keyring=${keyringOf(recipe)}`,
    ...(plan.install.length === 0 ? [] : [`--include=${plan.install.join(',')}`]),
    ...(needsTls && !plan.leftOut.includes('ca-certificates') ? ['--include=ca-certificates'] : []),
    // The file of this option would win over the recipe's.
    ...(setsRecommends(recipe.files) ? [] : ['--aptopt=APT::Install-Recommends "false"']),
    // Interrupted builds are discarded, so dpkg need not sync.
    ...(base === 'packages' ? ['--dpkgopt=force-unsafe-io'] : []),
    ...recipe.exclude.map((pattern) => `--dpkgopt=path-exclude=${pattern}`),
    // Java's packages fail to install if they cannot link their manual pages into these directories.
    ...(recipe.exclude.length === 0 ? [] : ['--dpkgopt=path-include=/usr/share/man/man[1-9]']),
    ...localeArguments(recipe),
    ...hooks,
    suite,
    '-',
    ...sourceLines(recipe, mirror),
  ];
}

/** `minbase` fails if one of its packages has a negative pin. */
function variantArguments({ base, suite }: Recipe, leftOut: readonly string[]): readonly string[] {
  if (base === 'busybox') return ['--variant=extract'];
  if (leftOut.length === 0) return ['--variant=minbase'];
  return ['--variant=essential', `--include=${minbasePattern(suite, leftOut)}`];
}

/** Returns the keyring path. Throws `image.keyring` if it is missing, which is clearer than apt's signature errors. */
function keyringOf(recipe: Recipe): string {
  const { keyring, keyringPackage } = distributions[recipe.distribution];
  const path = recipe.keyring ?? keyring;
  if (existsSync(path)) return path;
  throw new FarmError(
    'image.keyring',
    `the keyring ${path} is missing, which apt needs to check the packages of ${recipe.distribution}`,
    recipe.keyring === undefined
      ? `install ${keyringPackage} (on Debian 12, the version from Debian 13); or name the file with keyring: in the recipe`
      : 'correct the recipe',
  );
}
