// Provides the hooks of mmdebstrap(1). They reach the root as files of one archive, with all that they read: a hook in
// a user namespace cannot read the farm's directory, and mmdebstrap would bury an error under the text of an inline one.
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { perlProgram } from '../../base/perl/perl.ts';
import { quoted, shellProgram } from '../../base/shell.ts';
import { type AccountId, formatIds } from '../account-ids.ts';
import { versionPinsOf } from '../apt/preferences.ts';
import { aptSettingsOf, earlyFilesOf, lastAptSettings } from '../apt/recipe-settings.ts';
import { nicFirmwarePackages, nicFirmwarePatterns } from '../boot/firmware-packages.ts';
import { loaderPackages } from '../boot/loader-packages.ts';
import { tarEnd, tarHead, tarPadding } from '../formats/tar.ts';
import { componentLines } from '../mirror.ts';
import type { Recipe } from '../recipe.ts';
import type { RecipeFile } from '../recipe-file.ts';
import { sourcesFile } from '../repositories.ts';
import { kernelTools } from './kernel-tools.ts';
import { localeProgram } from './locale-arguments.ts';
import { chosenPriority, minbasePattern, type PackagePlan } from './package-plan.ts';
import accountTool from './scripts/account-tool.sh' with { type: 'text' };
import addFiles from './scripts/add-files.sh' with { type: 'text' };
import addSettings from './scripts/add-settings.sh' with { type: 'text' };
import checkApt from './scripts/check-apt.sh' with { type: 'text' };
import checkKernel from './scripts/check-kernel.sh' with { type: 'text' };
import chooseVersions from './scripts/choose-versions.sh' with { type: 'text' };
import dkmsErrors from './scripts/dkms-errors.sh' with { type: 'text' };
import finishRoot from './scripts/finish-root.sh' with { type: 'text' };
import hookLibrary from './scripts/hook-library.sh' with { type: 'text' };
import keepIds from './scripts/keep-ids.pl' with { type: 'text' };
import mergeUsr from './scripts/merge-usr.sh' with { type: 'text' };
import offerDebs from './scripts/offer-debs.sh' with { type: 'text' };
import prepareRoot from './scripts/prepare-root.sh' with { type: 'text' };
import runScript from './scripts/run-script.sh' with { type: 'text' };
import steerApt from './scripts/steer-apt.sh' with { type: 'text' };
import unpackFirmware from './scripts/unpack-firmware.sh' with { type: 'text' };
import unpackKernel from './scripts/unpack-kernel.sh' with { type: 'text' };
import watchAccounts from './scripts/watch-accounts.sh' with { type: 'text' };

/**
 * Directory in the root for files that are not part of the image: the hooks' `inputs/`, the unpacked `kernel/`,
 * `firmware/`, `busybox/` and loader packages, and the `packages` list.
 */
export const stagingDirectoryName = '.farm-build';

/** The files that steer only the build's apt. Their names come early: the last setting wins, and the first pin. */
const buildFiles = {
  proxy: 'etc/apt/apt.conf.d/00farm-proxy',
  passwords: 'etc/apt/auth.conf.d/00farm-build.conf',
  pins: 'etc/apt/preferences.d/00farm-build',
  debs: 'etc/apt/sources.list.d/00farm-build.sources',
} as const;

/** Files of the build and its host, which are left out of the image. A node gets the first two from the overlays. */
export const hostFiles: ReadonlySet<string> = new Set([
  'etc/hostname',
  'etc/resolv.conf',
  ...Object.values(buildFiles),
]);

/** The settings of a build's apt, apart from the recipe's files. */
export interface AptSettings {
  readonly mirror: string;
  /** Lines of apt.conf, or none. */
  readonly proxyConfig: string;
  /** Lines of apt_auth.conf(5), or none. */
  readonly passwords: string;
  readonly plan: PackagePlan;
}

/** mmdebstrap mounts the host's directories here, which a file in their place would empty. */
const mountedPattern = /^(dev|proc|sys)$|^dev\/(shm|pts)(\/|$)/;

const inputs = `${stagingDirectoryName}/inputs`;

/** The file of `lastAptSettings`. It is not among the inputs, since mmdebstrap still runs apt when those are gone. */
const lastSettingsPath = `${stagingDirectoryName}/apt.conf`;

interface Hook {
  readonly stage: 'setup' | 'extract' | 'essential' | 'customize';
  readonly name: string;
  readonly program: string;
}

/**
 * Returns the recipe's files that are added after the packages, but during the bootstrap: all, so that its scripts can
 * use and change them, or else those that check-apt.sh has to see.
 */
export function filesForHooks({ base, scripts, files }: Recipe): readonly RecipeFile[] {
  if (base === 'busybox') return [];
  const wanted = scripts.length === 0 ? files.filter(({ path }) => path.startsWith('etc/apt/')) : files;
  return wanted.filter(({ path }) => !hostFiles.has(path) && !mountedPattern.test(path));
}

/** Writes the archive into the empty `directory`, and returns mmdebstrap's arguments. */
export function prepareHooks(
  recipe: Recipe,
  settings: AptSettings,
  ids: readonly AccountId[],
  directory: string,
): readonly string[] {
  const hooks = hooksOf(recipe, settings);
  const files = [
    ...recipe.repositories.map((repository) => sourcesFile(repository, recipe.acceptsExpired)),
    ...aptSettingsOf(recipe.files),
    ...settingsFiles(settings),
    ...privateFile(lastSettingsPath, lastAptSettings(recipe.files)),
    ...hooks.map(({ name, program }) => input(name, program)),
    ...Object.entries(kernelTools).map(([name, program]) => input(`tools/${name}`, program)),
    ...recipe.scripts.map(({ content }, index) => input(`script-${index}`, content)),
    input('dkms-errors', dkmsErrors),
    input('recorded-ids', formatIds(ids)),
    input('keep-ids', perlProgram(keepIds, 'x64')),
    input('account-tool', `#!/bin/sh\n${shellProgram(accountTool, { inputs: `/${inputs}` })}`),
    ...privateFile(`${inputs}/debconf`, recipe.debconf),
    input('early-files.tar', Buffer.concat(tarOf(earlyFilesOf(recipe.files, recipe.locale), recipe.epoch))),
    input('files.tar', Buffer.concat(tarOf(filesForHooks(recipe), recipe.epoch))),
  ];
  const archive = join(directory, 'inputs.tar');
  for (const part of tarOf(files, recipe.epoch)) appendFileSync(archive, part, { mode: 0o600 });
  return [
    `--setup-hook=tar-in ${quoted(archive)} /`,
    ...hooks.map(({ stage, name }) => `--${stage}-hook=sh "$1/${inputs}/${name}" "$1"`),
  ];
}

function hooksOf(recipe: Recipe, { mirror, plan }: AptSettings): readonly Hook[] {
  const { base, kernel, scripts } = recipe;
  const loaders = loaderPackages(recipe.distribution).join(' ');
  const hook = (stage: Hook['stage'], name: string, source: string, variables = {}): Hook => ({
    stage,
    name,
    program: shellProgram(source, { aside_name: stagingDirectoryName, kernel, ...variables }),
  });
  const hasDebs = plan.repository.size > 0;
  const hasSettings = recipe.debconf !== '' || earlyFilesOf(recipe.files, recipe.locale).length > 0;
  const versionChoices = versionChoicesOf(recipe, plan);
  const setupHooks = [
    hook('setup', 'steer-apt', steerApt, { settings: lastSettingsPath }),
    ...(hasDebs
      ? [hook('setup', 'offer-debs', offerDebs, { directory: `${inputs}/debs`, sources: buildFiles.debs })]
      : []),
    ...(versionChoices === undefined ? [] : [hook('setup', 'choose-versions', chooseVersions, versionChoices)]),
  ];
  // mmdebstrap runs no later hooks than those of `extract` if nothing is installed.
  const kernelHooks = [
    hook('extract', 'check-kernel', checkKernel),
    hook(base === 'busybox' ? 'extract' : 'essential', 'unpack-kernel', unpackKernel, { base, loaders }),
  ];
  if (recipe.hasNicFirmware) {
    const sources = componentLines(recipe, mirror, 'non-free-firmware');
    kernelHooks.push(
      hook('extract', 'unpack-firmware', unpackFirmware, {
        sources: sources.join('\n'),
        packages: nicFirmwarePackages(recipe.suite).join(' '),
        patterns: nicFirmwarePatterns.join(' '),
      }),
    );
  }
  if (base === 'busybox') return [hook('setup', 'merge-usr', mergeUsr), ...setupHooks, ...kernelHooks];
  return [
    ...setupHooks,
    ...kernelHooks,
    hook('essential', 'watch-accounts', hookLibrary + watchAccounts),
    ...(hasSettings ? [hook('essential', 'add-settings', hookLibrary + addSettings)] : []),
    hook('essential', 'prepare-root', hookLibrary + prepareRoot, {
      packages: plan.install.join(' '),
      settings: lastSettingsPath,
    }),
    // An apt inside the root cannot reach that repository by its path.
    ...(hasDebs ? [hook('customize', 'withdraw-debs', `rm "$1/${buildFiles.debs}"`)] : []),
    hook('customize', 'locale', localeProgram(recipe)),
    ...(scripts.length + filesForHooks(recipe).length === 0
      ? []
      : [hook('customize', 'add-files', hookLibrary + addFiles)]),
    ...scripts.map(({ name }, index) =>
      hook('customize', `run-script-${index}`, hookLibrary + runScript, { name, file: `script-${index}` }),
    ),
    hook('customize', 'check-apt', hookLibrary + checkApt),
    hook('customize', 'finish-root', hookLibrary + finishRoot),
  ];
}

/** Returns the variables of choose-versions.sh, or undefined if it would have nothing to do. */
function versionChoicesOf({ base, suite, files }: Recipe, { install, leftOut, chosen }: PackagePlan) {
  const pins = versionPinsOf(files).map(({ path, versions, packages }) =>
    [path, versions.join(' '), packages.filter((name) => !chosen.includes(name)).join(' ')].join('|'),
  );
  if (pins.length + leftOut.length === 0 && !install.some((entry) => entry.includes('='))) return undefined;
  return {
    base,
    packages: install.join(' '),
    always: base === 'busybox' ? '' : `?narrow(?architecture(amd64),?essential) ${minbasePattern(suite, leftOut)}`,
    left_out: leftOut.join(' '),
    version_pins: pins.join('\n'),
    pins_path: buildFiles.pins,
    priority: String(chosenPriority),
  };
}

/** The passwords are outside /etc, which a package such as etckeeper copies. */
function settingsFiles({ proxyConfig, passwords, plan }: AptSettings): readonly RecipeFile[] {
  const link: RecipeFile = { path: buildFiles.passwords, kind: 'symlink', target: `../../../${inputs}/passwords` };
  return [
    ...privateFile(buildFiles.proxy, proxyConfig),
    ...privateFile(`${inputs}/passwords`, passwords),
    ...(passwords === '' ? [] : [link]),
    ...privateFile(buildFiles.pins, plan.pins),
    ...plan.repository.entries().map(([name, content]) => input(`debs/${name}`, content)),
  ];
}

/** Returns no file for an empty text. */
function privateFile(path: string, text: string): readonly RecipeFile[] {
  return text === '' ? [] : [{ path, kind: 'file', content: Buffer.from(text), mode: 0o600 }];
}

function input(name: string, content: string | Buffer): RecipeFile {
  const bytes = typeof content === 'string' ? Buffer.from(content) : content;
  return { path: `${inputs}/${name}`, kind: 'file', content: bytes, mode: 0o755 };
}

function tarOf(files: readonly RecipeFile[], mtime: number): Buffer[] {
  const parts = files.flatMap((file) => {
    const entry = { mode: 0o777, uid: 0, gid: 0, mtime, size: 0, ...file };
    if (file.kind === 'symlink') return [tarHead(entry)];
    const size = file.content.length;
    return [tarHead({ ...entry, size }), file.content, tarPadding(size)];
  });
  return [...parts, tarEnd];
}
