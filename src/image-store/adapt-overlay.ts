// Fits the built-in overlay, which is written for Debian, to what an image has. The farm's own files stay as they are,
// and take the place of any file that this would make.

import { runtimePrograms } from '../base/installed/runtime.ts';
import type { RootView } from '../image/distros/root-view.ts';
import * as traits from '../image/distros/traits.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { adaptRootKeys } from './adapt-root-keys.ts';
import { treatFarmUsersAsLocal } from './pam-stack.ts';

type Files = readonly OverlayFile[];

interface Context {
  readonly root: RootView;
  readonly builtin: Files;
  /** The paths of all overlay files. */
  readonly paths: readonly string[];
}

const origin = "farm's changes for this image";
const units = 'etc/systemd/system';

/** Each returns the files that the image needs besides the built-in ones. */
const additions: readonly ((context: Context) => Files)[] = [
  pamHooks,
  nameService,
  sshdSettings,
  slurmAccount,
  networkManager,
  chronySources,
  timeClient,
];

export function adaptOverlay(files: Files, root: RootView, isOwn: (file: OverlayFile) => boolean): Files {
  const builtin = files.filter((file) => !isOwn(file));
  if (builtin.length === 0) return files;
  const paths = files.map(({ path }) => path);
  const offered = additions.flatMap((add) => add({ root, builtin, paths }));
  const isTaken = (path: string): boolean =>
    files.some((file) => file.path === path && (isOwn(file) || file.isPrepended !== true));
  const added = offered.filter(({ path }) => !isTaken(path));
  const changes = [runtimePerl(root), readableHostKey(root, paths)].filter((change) => change !== undefined);
  const replaced = new Set(added.map(({ path }) => path));
  const kept = files.filter(({ path }) => !replaced.has(path));
  const changed = changes.reduce((done, change) => done.map((file) => (isOwn(file) ? file : change(file))), kept);
  return adaptRootKeys(belowImageResolvers(changed, root, isOwn).concat(added), root, isOwn);
}

/**
 * A network's link to the name servers from DHCP would outrank the image's tagged versions of resolv.conf. The link is
 * the same in all networks, so it can have the lowest tag instead, unless a version has that already.
 */
function belowImageResolvers(files: Files, root: RootView, isOwn: (file: OverlayFile) => boolean): Files {
  const versions = root.glob('etc/resolv.conf$$*$$');
  if (versions.length === 0) return files;
  const isLink = (file: OverlayFile) => !isOwn(file) && file.path.startsWith('etc/resolv.conf$$IP=');
  const link = files.find(isLink);
  const rest = files.filter((file) => !isLink(file));
  const path = 'etc/resolv.conf$$CLIENT$$';
  return link === undefined || versions.includes(path) ? rest : [...rest, { ...link, path }];
}

function textOf(file: OverlayFile | undefined): string {
  return file?.body.kind === 'bytes' ? file.body.bytes.toString('latin1') : '';
}

function builtinText({ builtin }: Context, path: string): string {
  return textOf(builtin.find((file) => file.path === path));
}

function textFile(path: string, text: string, { mode = 0o644, uid = 0, gid = 0 } = {}): OverlayFile {
  const bytes = Buffer.from(text, 'latin1');
  return { path, mode, uid, gid, body: { kind: 'bytes', bytes }, size: bytes.length, origin };
}

/** Returns a changed copy of the image's configuration file; none if that is absent or would not change. */
function edited(root: RootView, path: string, edit: (text: string) => string): Files {
  const from = traits.effectiveConfiguration(root, path);
  const text = from === undefined ? undefined : root.text(from);
  if (from === undefined || text === undefined || edit(text) === text) return [];
  return [textFile(path, edit(text), root.find(from))];
}

function runtimePerl(root: RootView): ((file: OverlayFile) => OverlayFile) | undefined {
  if (!traits.hasInRuntime(root, 'perl')) return undefined;
  const line = Buffer.from('#!/usr/bin/perl\n');
  return (file) => {
    if (file.body.kind !== 'bytes' || !file.body.bytes.subarray(0, line.length).equals(line)) return file;
    const bytes = Buffer.concat([Buffer.from(`#!${runtimePrograms}/perl\n`), file.body.bytes.subarray(line.length)]);
    return { ...file, body: { kind: 'bytes', bytes }, size: bytes.length };
  };
}

/** ssh between nodes signs with the host key. An sshd that comes with such an ssh-keysign accepts this mode. */
function readableHostKey(root: RootView, paths: readonly string[]): ((file: OverlayFile) => OverlayFile) | undefined {
  const gid = traits.hostKeyGroup(root);
  if (gid === undefined || !paths.includes('etc/ssh/shosts.equiv')) return undefined;
  return (file) => (file.path.startsWith('etc/ssh/ssh_host_ed25519_key$$') ? { ...file, gid, mode: 0o640 } : file);
}

/**
 * The lines that are prepended to a missing /etc/pam.d/common-TYPE go into the files that take its place. A file that
 * checks passwords must also let pam_unix check those of farm's users.
 */
function pamHooks({ root, builtin }: Context): Files {
  const hooks = new Map<string, string>();
  for (const file of builtin.filter(({ isPrepended }) => isPrepended)) {
    const [, type] = /^etc\/pam\.d\/common-(\w+)$/.exec(file.path) ?? [];
    if (type === undefined) continue;
    for (const path of traits.pamFiles(root, type)) hooks.set(path, (hooks.get(path) ?? '') + textOf(file));
  }
  const hasUsers = builtin.some(({ path }) => path === 'etc/farm/users');
  return [...hooks].flatMap(([path, lines]) =>
    edited(root, path, (text) => {
      const admitting = hasUsers ? treatFarmUsersAsLocal(text) : text;
      const getsHooksAnyway = root.has(path) && builtin.some((file) => file.path === path);
      return getsHooksAnyway && admitting === text ? text : lines + admitting;
    }),
  );
}

/** Without `systemd` for shadow, a user of farm.yaml is known, but cannot log in (nsswitch.conf(5)). */
function nameService({ root, paths }: Context): Files {
  if (!paths.some((path) => path.startsWith('etc/userdb/')) || traits.userdbOf(root) !== 'usable') return [];
  return edited(root, 'etc/nsswitch.conf', (text) => {
    const absent = ['passwd', 'group', 'shadow'].filter((name) => !new RegExp(`^[ \\t]*${name}:`, 'm').test(text));
    const lines = text.replace(/^[ \t]*(passwd|group|shadow|initgroups):[^#\n]*[^#\s]/gm, (line) =>
      /\ssystemd\b/.test(line) ? line : `${line} systemd`,
    );
    return absent.map((name) => `${name}: files systemd\n`).join('') + lines;
  });
}

/** The first value of a key counts, and a Match block lasts until the end of the file (sshd_config(5)). */
function sshdSettings({ root, builtin }: Context): Files {
  const dropIns = builtin.filter(({ path }) => path.startsWith(`${traits.sshdConfiguration}.d/`)).map(textOf);
  if (dropIns.length === 0 || !traits.ignoresSshdDropIns(root)) return [];
  const parts = dropIns.map((text) => text.split(/^(?=Match )/m));
  const first = parts.map(([general]) => general).join('');
  const last = parts.flatMap(([, ...blocks]) => blocks).join('');
  return edited(root, traits.sshdConfiguration, (text) => `${withoutOverrides(first, text)}${text}\n${last}`);
}

/** Leaves in force what the image's configuration sets. Its files of keys get farm's added. */
function withoutOverrides(settings: string, configuration: string): string {
  const [general = ''] = configuration.split(/^[ \t]*Match\s/im);
  return settings.replace(/^(\w+) .*\n/gm, (line, key: string) => {
    const own = new RegExp(`^[ \\t]*${key}[ \\t=]+([^#\\n]*[^#\\s])`, 'im').exec(general)?.[1];
    if (own === undefined) return line;
    return key === 'AuthorizedKeysFile' ? `${key} ${own} /etc/ssh/authorized_keys.d/%u\n` : '';
  });
}

/** Slurm's daemons and commands must agree on the uid of their user. The first line of a name counts. */
function slurmAccount(context: Context): Files {
  const line = builtinText(context, 'etc/farm/slurm-account');
  if (line === '' || !traits.hasProgram(context.root, 'slurmd')) return [];
  const nameAndId = `${line.split(':', 3).join(':')}:`;
  return edited(context.root, 'etc/passwd', (text) => (`\n${text}`.includes(`\n${nameAndId}`) ? text : line + text));
}

function networkManagerUnit(reserveCommand: string): string {
  return `# NetworkManager must never run without the file that keeps it away from the root's interface.
# It waits for udev to announce each NIC, and mounts wait for it, so udev's scan cannot be left until after the boot.
[Unit]
Wants=systemd-udev-trigger.service
After=systemd-udev-trigger.service farm-boot-interface.service

[Service]
ExecStartPre=+/usr/bin/env FARM_NETWORK=NetworkManager /usr/lib/farm/network ${reserveCommand}
TimeoutStartSec=10min
`;
}

const farmNetworkUnit = `[Unit]
Wants=farm-boot-interface.service NetworkManager.service
After=farm-boot-interface.service NetworkManager.service

[Service]
Environment=FARM_NETWORK=NetworkManager
`;

function networkManager({ root }: Context): Files {
  if (!traits.hasNetworkManager(root)) return [];
  const dropIn = `${units}/NetworkManager.service.d/farm.conf`;
  if (traits.networkServiceOf(root) !== 'NetworkManager') return [textFile(dropIn, networkManagerUnit('reserve all'))];
  return [
    textFile(dropIn, networkManagerUnit('reserve')),
    textFile(`${units}/farm-network.service.d/network-manager.conf`, farmNetworkUnit),
  ];
}

function chronySources({ root, paths }: Context): Files {
  const sources = 'etc/chrony/sources.d/farm.sources';
  if (!paths.includes(sources)) return [];
  return traits.chronyConfigurations.flatMap((path) =>
    edited(root, path, (text) => {
      const readsSources = /^\s*(sourcedir|include)\s.*\/etc\/chrony\/sources\.d/m.test(text);
      const include = readsSources ? '' : `include /${sources}\n`;
      const mode = traits.chronyWantsAuthentication(root, path) ? 'authselectmode ignore\n' : '';
      return include + mode + text;
    }),
  );
}

function timeClient({ root, paths }: Context): Files {
  if (traits.initOf(root) !== 'systemd' || traits.timeServiceOf(root, paths) !== undefined) return [];
  if (!paths.includes(`${units}/farm-time.service`) || !traits.canRun(root, 'perl')) return [];
  const target = '../farm-time.service';
  const link = { body: { kind: 'symlink', target }, size: target.length } as const;
  return [{ ...textFile(`${units}/multi-user.target.wants/farm-time.service`, ''), ...link }];
}
