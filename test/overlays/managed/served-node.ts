// A farm with the built-in templates and one node, whose root is changed as its NFS client would change it.
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, posix } from 'node:path';
import { fileURLToPath } from 'node:url';
import { onTestFinished } from 'vitest';
import { ipv4 } from '../../../src/base/addresses.ts';
import { whenReady } from '../../../src/base/disk/waiting-call.ts';
import { loadFarm } from '../../../src/config/config.ts';
import { privateDirectory } from '../../../src/config/directory.ts';
import { changeServedTree } from '../../../src/conflicts/end.ts';
import { treeConflicts } from '../../../src/conflicts/scan/tree-conflicts.ts';
import { managedFileFindings } from '../../../src/doctor/nodes/managed-files.ts';
import { Images } from '../../../src/image-store/images.ts';
import { LiveFarm } from '../../../src/overlays/live.ts';
import { markKeyReader } from '../../../src/overlays/managed/key-readers.ts';
import { NodeViews } from '../../../src/roots/views.ts';
import { type NewObject, type ObjectId, type Tree, TreeError } from '../../../src/vfs/tree.ts';
import { makeImage } from '../../support/made-image.ts';

const builtin = fileURLToPath(new URL('../../../templates/root', import.meta.url));
/** The other templates would only take time. */
const usedTemplates = /^(\/etc(\/farm(\/users.*)?|\/(fstab|hosts|pam\.d|resolv|ssh|sub[ug]id|userdb).*)?|\/root.*)?$/;

/** Returns a public key that farm.yaml accepts. */
export function publicKey(name: string): string {
  const blob = Buffer.from(`\0\0\0\x0bssh-ed25519\0\0\0\x20${name.padEnd(32, '.')}`, 'latin1');
  return `ssh-ed25519 ${blob.toString('base64')} ${name}`;
}

export interface Settings {
  readonly keys?: readonly string[];
  /** Real keys, which take the place of `keys`. */
  readonly keyLines?: readonly string[];
  /** More keys of the profile, and of farm.yaml. */
  readonly profile?: string;
  readonly more?: string;
  readonly otherNodes?: string;
  /** More keys of the network. */
  readonly network?: string;
}

export class ServedNode {
  readonly directory = mkdtempSync(join(tmpdir(), 'farm-managed-'));
  readonly events: string[] = [];
  /** What `farm serve` answers at a mount of an image. */
  hasRoot = false;
  /** The node's name for each boot that has carried out a revert. */
  readonly reverts: string[] = [];
  private running: { readonly live: LiveFarm; readonly views: NodeViews } | undefined;
  private version = '';
  private unbootedNode = '';

  static async start(settings: Settings, keepsHistory = true): Promise<ServedNode> {
    const node = new ServedNode();
    onTestFinished(async () => {
      await node.stop();
      rmSync(node.directory, { recursive: true });
    });
    node.onServer('state/key', 'ab'.repeat(32));
    const filter = (path: string) => usedTemplates.test(path.slice(builtin.length));
    cpSync(builtin, join(node.directory, 'templates'), { recursive: true, filter });
    await node.newImage();
    await node.configure(settings);
    node.serve(keepsHistory);
    return node;
  }

  onServer(path: string, text: string): void {
    mkdirSync(dirname(join(this.directory, path)), { recursive: true });
    writeFileSync(join(this.directory, path), text);
  }

  async newImage(more: Readonly<Record<string, string>> = {}): Promise<void> {
    const files = {
      'etc/passwd': 'root:x:0:0::/root:/bin/sh\n',
      'etc/pam.d/common-auth': 'auth required pam_unix.so\n',
      'etc/ssh/sshd_config': 'Include /etc/ssh/sshd_config.d/*.conf\n',
      'root/.profile': '',
      ...more,
    };
    this.version = await makeImage(join(this.directory, 'images'), { name: 'test', files });
  }

  /** From the next `configure` on, the farm has a node that keeps the keys in root's home, since it never boots. */
  addUnbootedNode(): void {
    mkdirSync(privateDirectory(this.directory, 'n9'), { recursive: true });
    this.unbootedNode = 'n9: { id: 9, mac: "52:54:00:12:34:59", ip: 10.11.0.19 }, ';
  }

  /** That node boots after all. `meanwhile` runs between the reading that follows and its publication. */
  async bootUnbootedNode(meanwhile: () => Promise<void>): Promise<void> {
    const deeds = [meanwhile];
    this.running?.live.onRead(async () => {
      await deeds.pop()?.();
      return false;
    });
    await markKeyReader(this.directory, 'n9');
    await this.running?.live.noteKeyReader('n9');
    await this.running?.live.caughtUp();
  }

  /** Writes farm.yaml, and has a running server read it. */
  async configure({
    keys = ['boss'],
    keyLines,
    profile = '',
    more = '',
    otherNodes = '',
    network = '',
  }: Settings): Promise<void> {
    this.onServer(
      'farm.yaml',
      `name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24, ${network} } }
ssh_keys: ${JSON.stringify(keyLines ?? keys.map(publicKey))}
profiles: { default: { image: test, ${profile} } }
nodes: { n1: { id: 1, mac: "52:54:00:12:34:56", ip: 10.11.0.10 }, ${this.unbootedNode}${otherNodes} }
${more}\n`,
    );
    await this.running?.live.reload();
  }

  serve(keepsHistory = true): void {
    const { directory } = this;
    const log = (_level: string, event: string) => void this.events.push(event);
    const live = new LiveFarm({
      directory,
      builtinOverlays: [join(directory, 'templates')],
      programFiles: [],
      log,
      keepsHistory,
    });
    const clock = { now: () => 1_800_000_000_000 };
    const views = new NodeViews(live, new Images(directory, live.published.overlay), clock, log, {
      renderAgain: () => void live.readNow(),
      onRevert: (node) => this.reverts.push(node),
      hasRoot: async () => this.hasRoot,
      onKeyReader: (node) => void live.noteKeyReader(node),
    });
    this.running = { live, views };
  }

  async stop(): Promise<void> {
    this.running?.live.close();
    await this.running?.views.close();
    this.running = undefined;
  }

  async tree(path = '/'): Promise<Tree> {
    const tree = (await whenReady(() => this.running?.views.mount(ipv4('10.11.0.10'), path, 700)))?.tree;
    if (tree === undefined) throw new Error(`${path} was refused`);
    return tree;
  }

  /** Returns the paths of the conflicts that farm reports. */
  conflicts(): readonly string[] {
    if (this.running === undefined) throw new Error('the server is stopped');
    const { farm, overlay } = this.running.live.published;
    const images = new Images(this.directory, overlay);
    return farm.nodes.flatMap((node) => treeConflicts(farm, node, images).map(({ path }) => path));
  }

  obstacles(): readonly string[] {
    return this.running?.views.obstacles().map(({ node, message }) => `${node}: ${message}`) ?? [];
  }

  async boot(): Promise<void> {
    await this.tree(`/test/${this.version}`);
  }

  /** Does what `farm private revert` or `undo` does. */
  async command(action: 'revert' | 'undo', paths: readonly string[] = []): Promise<void> {
    const outcome =
      this.running &&
      (await changeServedTree(this.running.views.trees, { node: 'n1', action, paths, onlyConflicts: false }));
    if (outcome?.refusal !== undefined) throw new Error(outcome.refusal);
  }

  async find(path: string): Promise<ObjectId | undefined> {
    const tree = await this.tree();
    try {
      return path
        .split('/')
        .filter((name) => name !== '')
        .reduce((at, name) => tree.lookup(at, name), tree.root);
    } catch (error) {
      if (error instanceof TreeError && error.code === 'NOENT') return undefined;
      throw error;
    }
  }

  private async idOf(path: string): Promise<ObjectId> {
    const id = await this.find(path);
    if (id === undefined) throw new Error(`the node has no ${path}`);
    return id;
  }

  async read(path: string): Promise<string | undefined> {
    const tree = await this.tree();
    const id = await this.find(path);
    if (id === undefined) return undefined;
    const bytes = Buffer.alloc(tree.attributes(id).size);
    await whenReady(() => tree.read(id, 0, bytes));
    return bytes.toString('latin1');
  }

  /** Returns the lines that are no comments. */
  async lines(path: string): Promise<readonly string[] | undefined> {
    return (await this.read(path))?.split('\n').filter((line) => /^[^#]/.test(line));
  }

  async names(path: string): Promise<readonly string[]> {
    return [...(await this.tree()).entries(await this.idOf(path), 0)].map(({ name }) => name).sort();
  }

  async create(path: string, object: NewObject): Promise<ObjectId> {
    return (await this.tree()).create(await this.idOf(posix.dirname(path)), posix.basename(path), object, {});
  }

  async append(path: string, text: string): Promise<void> {
    const tree = await this.tree();
    const id = (await this.find(path)) ?? (await this.create(path, { kind: 'file' }));
    await tree.write(id, tree.attributes(id).size, Buffer.from(text, 'latin1'));
  }

  /** Replaces a file by a new one, as `sed -i` does. */
  async replace(path: string, text: string): Promise<void> {
    await this.append(`${path}.new`, text);
    const directory = await this.idOf(posix.dirname(path));
    const name = posix.basename(path);
    await (await this.tree()).rename(directory, `${name}.new`, directory, name);
  }

  async change(path: string, to: { readonly uid?: number; readonly mode?: number }): Promise<void> {
    await (await this.tree()).change(await this.idOf(path), to);
  }

  /** Returns the messages of doctor that have this state. */
  async findings(state = 'warn'): Promise<readonly string[]> {
    await this.tree();
    const all = await managedFileFindings(loadFarm(this.directory));
    return all.filter((finding) => finding.state === state).map(({ message }) => message);
  }

  /** Returns the versions of a file that are in /.farm-discarded. */
  async keptVersions(path: string): Promise<readonly string[]> {
    const texts = [];
    const times = (await this.find('/.farm-discarded')) === undefined ? [] : await this.names('/.farm-discarded');
    for (const time of times) texts.push(await this.read(`/.farm-discarded/${time}${path}`));
    return texts.filter((text) => text !== undefined);
  }

  /** Like `rm -r`. */
  async remove(path: string): Promise<void> {
    const tree = await this.tree();
    const directory = await this.idOf(posix.dirname(path));
    if (tree.attributes(await this.idOf(path)).kind !== 'directory')
      return tree.remove(directory, posix.basename(path));
    for (const name of await this.names(path)) await this.remove(`${path}/${name}`);
    await tree.removeDirectory(directory, posix.basename(path));
  }
}
