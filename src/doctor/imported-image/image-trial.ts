// Prepares the trial of an image: it renders the farm's overlays for one node, with a user and keys that exist nowhere
// else. Neither the farm's secret nor its users' passwords get into the image.
import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { hashPasswords } from '../../base/crypt/crypt.ts';
import { parseFarm } from '../../config/config.ts';
import { imagesDirectory } from '../../config/directory.ts';
import { type Farm, type Node, tagClient } from '../../config/farm.ts';
import { type HostKey, hostKeyText, publicPoint } from '../../config/ssh-keys.ts';
import { RootView } from '../../image/distros/root-view.ts';
import { askInSandbox } from '../../image/distros/trials/sandbox.ts';
import type { Trial } from '../../image/distros/trials/trial.ts';
import { Images } from '../../image-store/images.ts';
import { renderFarmOverlay } from '../../overlays/farm-overlay.ts';
import { accountsOf } from '../../overlays/file-owners.ts';
import { ntpServers } from '../../overlays/values.ts';
import type { OverlayFile } from '../../vfs/graft.ts';
import { layerOf } from './layer.ts';

export interface TrialOptions {
  readonly directory: string;
  /** The farm in `directory`, unless its farm.yaml is missing or invalid. */
  readonly farm: Farm | undefined;
  readonly image: string;
  readonly version: string;
  readonly builtinOverlays: readonly string[];
  /** Returns the agent and its tools. */
  readonly programFiles: () => readonly OverlayFile[];
  readonly signal: AbortSignal;
}

const userName = 'farm-trial';
/** The search for a free uid goes down from here. PAM's and systemd's range for people ends at 60000. */
const highestUid = 59_999;
const keyPath = 'etc/farm/trial-key';
const knownHostsPath = 'etc/farm/trial-known-hosts';

/** `onNodes` is the image with the overlays. Throws `FarmError` if the image or the overlays cannot be read. */
export async function openTrial(options: TrialOptions): Promise<Trial & { readonly onNodes: RootView }> {
  const { directory, image, builtinOverlays, signal } = options;
  const version = `${image}/${options.version}`;
  const versionDirectory = join(imagesDirectory(directory), version);
  const user = {
    name: userName,
    uid: freeUid(join(versionDirectory, 'root')),
    password: randomBytes(12).toString('hex'),
  };
  const [hash] = await hashPasswords([user.password]);
  const rootKey = newKey();
  const hostKey = newKey();
  const { farm, node } = trialFarm(options, {
    users: { [user.name]: { uid: user.uid, password: hash, shell: '/bin/sh' } },
    ssh_keys: [rootKey.public],
  });
  const { files } = renderFarmOverlay({
    farm,
    directory,
    builtinOverlays,
    key: randomBytes(32),
    hostKey: () => hostKey,
  });
  const forClient = [privateFile(keyPath, rootKey.private), privateFile(knownHostsPath, `* ${hostKey.public}`)];
  const base = new Images(directory, [...files, ...options.programFiles(), ...forClient]).base(version);
  if (base === undefined) throw new Error(`image ${version} is gone`);

  const named = ntpServers([node.options, node.profile.options, node.network.options, farm.options]);
  const timeServers = named.length > 0 ? named : [node.network.server];
  const admitsKey = files.some(({ body }) => body.kind === 'bytes' && body.bytes.includes(rootKey.public));
  const ssh = { key: admitsKey ? `/${keyPath}` : undefined, knownHosts: `/${knownHostsPath}` };
  const sandbox = {
    directory: versionDirectory,
    layer: layerOf(base, tagClient(farm, node)),
    host: node.name,
    addresses: [node.address, ...timeServers],
    signal,
  };
  return {
    onNodes: new RootView(base),
    setup: { host: node.name, user, ssh, timeServers },
    ask: (question) => askInSandbox(sandbox, question),
  };
}

/**
 * Returns the farm with only one node, and with the users and keys of `accounts`. It is never sealed, because no server
 * is there to check a password. A farm without nodes gets one.
 */
function trialFarm({ directory, farm: real, image }: TrialOptions, accounts: object): { farm: Farm; node: Node } {
  const config = {
    name: 'trial',
    sealed: false,
    networks: { trial: { interface: 'eth1', address: '192.0.2.1/24' } },
    profiles: { default: { image } },
    nodes: { n1: { id: 1, ip: '192.0.2.10', mac: '52:54:00:00:00:01' } },
    ssh_between_nodes: true,
    ...accounts,
  };
  const made = parseFarm(JSON.stringify(config), directory);
  const own = real?.nodes.find(({ profile }) => profile.image === image) ?? real?.nodes.at(0);
  const node = own ?? made.nodes.at(0);
  if (node === undefined) throw new Error('the farm of a trial has no node');
  const { users, groups, usersFromServer, sshKeys, sshBetweenNodes, trust, networks, profiles } = made;
  const farm = { ...(real ?? made), users, groups, usersFromServer, sshKeys, sshBetweenNodes, trust, nodes: [node] };
  return { farm: own === undefined ? { ...farm, networks, profiles } : farm, node };
}

function freeUid(root: string): number {
  const { user, group } = accountsOf(root);
  const taken = new Set([...user.values(), ...group.values()]);
  let uid = highestUid;
  while (taken.has(uid)) uid--;
  return uid;
}

function newKey(): HostKey {
  const seed = randomBytes(32);
  return hostKeyText(seed, publicPoint(seed));
}

function privateFile(path: string, text: string): OverlayFile {
  const bytes = Buffer.from(`${text}\n`);
  return { path, mode: 0o600, uid: 0, gid: 0, body: { kind: 'bytes', bytes }, size: bytes.length };
}
