// A lab whose farm and image a released version has made, and whose program can be replaced while it runs.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type Document, parseDocument } from 'yaml';
import manifest from '../../../package.json' with { type: 'json' };
import type { FindingJson } from '../../../src/doctor/finding.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import { labOf, onConsole, prepareForTests, top, waitForNodes } from '../../support/farm-under-test.ts';
import { install, pack, releasedImages, releasedPackage, run } from '../../support/released-package.ts';

export class ReleasedLab {
  readonly directory: string;
  private readonly commit: string;
  private readonly names: readonly string[];
  private readonly scratch: string;
  private readonly program: string;
  private readonly releasedNode: string;
  /** The lab restarts its server by one command line, so this link says which Node.js that runs. */
  private readonly nodeLink: string;
  private lab: Lab | undefined;

  /** `releasedNode` is the Node.js on which the released server runs. */
  constructor(commit: string, names: readonly string[], releasedNode = process.execPath) {
    this.commit = commit;
    this.names = names;
    this.releasedNode = releasedNode;
    this.scratch = join(top, '.farm', `upgrade-${commit}`);
    this.directory = join(this.scratch, 'lab');
    this.program = join(this.scratch, 'prefix/bin/farm');
    this.nodeLink = join(this.scratch, 'node');
  }

  /** `configure` can change farm.yaml before the nodes boot. */
  async start(configure: (config: Document) => void = () => {}): Promise<void> {
    const { scratch, directory, program } = this;
    rmSync(scratch, { recursive: true, force: true });
    mkdirSync(scratch, { recursive: true });
    this.installReleased();
    const network = ['--interface', 'farm0', '--address', '10.11.0.1/24', '--range', '10.11.0.11-10.11.0.99'];
    run(scratch, program, 'init', directory, ...network);
    run(scratch, 'cp', '-a', releasedImages(this.commit, program), directory);
    this.farm('add-node', ...this.names.map((_, index) => `52:54:00:aa:03:0${index + 1}`));
    prepareForTests(directory);
    this.editConfig((config) => {
      config.setIn(['profiles', 'default', 'shared'], [{ path: '/home', squash: 'none' }]);
      config.setIn(['profiles', 'default', 'openmosix'], { adopt: 'users' });
      configure(config);
    });
    this.lab = await labOf(directory, { program, node: this.nodeLink });
  }

  editConfig(edit: (config: Document) => void): void {
    const path = join(this.directory, 'farm.yaml');
    const config = parseDocument(readFileSync(path, 'utf8'));
    edit(config);
    writeFileSync(path, String(config));
  }

  async down(): Promise<void> {
    await this.lab?.down();
  }

  installCurrent(): void {
    this.editConfig((config) => config.set('sealed', false));
    install(this.scratch, pack(top, this.scratch));
    this.serveOn(process.execPath);
  }

  private installReleased(): void {
    install(this.scratch, releasedPackage(this.commit));
    this.serveOn(this.releasedNode);
  }

  private serveOn(node: string): void {
    rmSync(this.nodeLink, { force: true });
    symlinkSync(node, this.nodeLink);
  }

  async restartServer(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.lab!.killServe(signal);
    await this.lab!.restartServe();
  }

  readonly farm = (...args: readonly string[]): string => run(this.directory, this.program, ...args);

  /** For commands whose exit status tells of the farm's state. */
  readonly farmJson = (...args: readonly string[]) =>
    JSON.parse(spawnSync(this.program, [...args, '--json'], { cwd: this.directory, encoding: 'utf8' }).stdout);

  /** Runs a shell's command line in the server's network, and returns its output. */
  readonly onServer = async (line: string, ...args: readonly string[]): Promise<string> =>
    String(await this.lab!.exec('sh', ['-c', line, 'sh', ...args], { cwd: this.directory })).trim();

  /** Unlike a doctor outside the lab, this one also probes the network. */
  readonly doctor = async (): Promise<readonly FindingJson[]> =>
    JSON.parse(await this.onServer(/* sh */ '"$1" "$2" doctor --json || [ $? = 1 ]', process.execPath, this.program));

  /** Waits until the node sees the new server's agent, which its NFS cache can hide for a minute. */
  readonly restartAgent = async (node: string): Promise<void> => {
    const isNew = `grep -qF '"${manifest.version}"' /usr/lib/farm/farm-agent.mjs`;
    await this.on(node, `until ${isNew}; do sleep 2; done; systemctl restart farm-agent`);
  };

  readonly on = (node: string, line: string): Promise<string> => onConsole(this.lab!, node, line, 400);

  /** Resolves when all nodes see each other, and returns the versions of their agents. */
  readonly versionsInCluster = async (since = 0): Promise<readonly (string | undefined)[]> => {
    const others = this.names.length - 1;
    const nodes = await waitForNodes(
      this.directory,
      this.names,
      ({ agent, lastSeen = 0 }) => lastSeen > since && agent?.takesJobs === true && agent.counts.alive === others,
      600,
    );
    return nodes.map(({ agent }) => agent?.version);
  };

  readonly reboot = async (node: string): Promise<void> => {
    const now = Date.now();
    await this.on(node, '(sleep 1; systemctl reboot) &');
    await waitForNodes(this.directory, [node], ({ stage, bootedAt = 0 }) => stage === 'up' && bootedAt > now, 600);
    expect(await this.on(node, 'systemctl is-system-running --wait')).toBe('running');
  };
}
