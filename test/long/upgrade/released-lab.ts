// A lab whose farm and image a released version has made, and whose program can be replaced while it runs.
import { spawnSync } from 'node:child_process';
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { parseDocument } from 'yaml';
import type { Lab } from '../../../src/lab/lab.ts';
import { labOf, onConsole, prepareForTests, top, waitForNodes } from '../../support/farm-under-test.ts';
import { install, pack, releasedImages, releasedPackage, run } from '../../support/released-package.ts';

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
    const config = join(directory, 'farm.yaml');
    const text = parseDocument(readFileSync(config, 'utf8'));
    text.setIn(['profiles', 'default', 'shared'], [{ path: '/home', squash: 'none' }]);
    text.setIn(['profiles', 'default', 'openmosix'], { adopt: 'users' });
    writeFileSync(config, String(text));
    this.lab = await labOf(directory, { program });
  }

  async down(): Promise<void> {
    await this.lab?.down();
  }

  installCurrent(): void {
    install(this.scratch, pack(top, this.scratch));
  }

  async restartServer(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.lab!.killServe(signal);
    await this.lab!.restartServe();
  }

  readonly farm = (...args: readonly string[]): string => run(this.directory, this.program, ...args);

  /** For commands whose exit status tells of the farm's state. */
  readonly farmJson = (...args: readonly string[]) =>
    JSON.parse(spawnSync(this.program, [...args, '--json'], { cwd: this.directory, encoding: 'utf8' }).stdout);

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
