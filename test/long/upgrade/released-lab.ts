// A lab whose farm and image a released version has made, and whose program can be replaced while it runs.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { type Document, parseDocument } from 'yaml';
import manifest from '../../../package.json' with { type: 'json' };
import type { FindingJson } from '../../../src/doctor/finding.ts';
import type { Lab } from '../../../src/lab/lab.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';
import { labOf, onConsole, prepareForTests, top, waitForNodes } from '../../support/farm-under-test.ts';
import { install, pack, releasedImages, releasedPackage, run } from '../../support/released-package.ts';

export const forgetCaches = 'sync; echo 3 >/proc/sys/vm/drop_caches';

export class ReleasedLab {
  readonly directory: string;
  private readonly commit: string;
  private readonly names: readonly string[];
  private readonly scratch: string;
  private readonly program: string;
  private lab: Lab | undefined;

  constructor(commit: string, names: readonly string[]) {
    this.commit = commit;
    this.names = names;
    this.scratch = join(top, '.farm', `upgrade-${commit}`);
    this.directory = join(this.scratch, 'lab');
    this.program = join(this.scratch, 'prefix/bin/farm');
  }

  async start(): Promise<void> {
    const { scratch, directory, program } = this;
    rmSync(scratch, { recursive: true, force: true });
    mkdirSync(scratch, { recursive: true });
    install(scratch, releasedPackage(this.commit));
    const network = ['--interface', 'farm0', '--address', '10.11.0.1/24', '--range', '10.11.0.11-10.11.0.99'];
    run(scratch, program, 'init', directory, ...network);
    run(scratch, 'cp', '-a', releasedImages(this.commit, program), directory);
    this.farm('add-node', ...this.names.map((_, index) => `52:54:00:aa:03:0${index + 1}`));
    prepareForTests(directory);
    this.editConfig((config) => {
      config.setIn(['profiles', 'default', 'shared'], [{ path: '/home', squash: 'none' }]);
      config.setIn(['profiles', 'default', 'openmosix'], { adopt: 'users' });
    });
    this.lab = await labOf(directory, { program });
  }

  private editConfig(edit: (config: Document) => void): void {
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
  }

  async restartServer(): Promise<void> {
    await this.lab!.killServe('SIGTERM');
    await this.lab!.restartServe();
  }

  readonly farm = (...args: readonly string[]): string => run(this.directory, this.program, ...args);

  /** Runs farm in the server's network, where it can reach the nodes. Throws unless its status is 0. */
  readonly farmInLab = async (...args: readonly string[]): Promise<string> =>
    String(await this.lab!.exec(process.execPath, [this.program, ...args], { cwd: this.directory }));

  /** Unlike a doctor outside the lab, this one also probes the network. */
  readonly doctor = async (): Promise<readonly FindingJson[]> => {
    const args = ['-c', /* sh */ '"$0" "$1" doctor --json || [ $? = 1 ]', process.execPath, this.program];
    return JSON.parse(String(await this.lab!.exec('sh', args, { cwd: this.directory })));
  };

  /** First waits until the node sees the new agent, which its NFS cache can hide for a minute. */
  readonly restartAgent = async (node: string): Promise<void> => {
    const isNew = `[ "$(farm-agent --version 2>/dev/null)" = ${manifest.version} ]`;
    await this.on(node, `until ${forgetCaches}; ${isNew}; do sleep 2; done; systemctl restart farm-agent`);
    const isReady = ({ agent }: NodeStatus) => agent?.version === manifest.version && agent.takesJobs === true;
    await waitForNodes(this.directory, [node], isReady, 300);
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

  /** Waits for the boot that `restart` causes. */
  readonly boot = async (node: string, restart: () => Promise<unknown>): Promise<void> => {
    const now = Date.now();
    await restart();
    await waitForNodes(this.directory, [node], ({ stage, bootedAt = 0 }) => stage === 'up' && bootedAt > now, 600);
    expect(await this.on(node, 'systemctl is-system-running --wait')).toBe('running');
  };
}
