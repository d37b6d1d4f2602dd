// A minimal Debian 13 with Node.js and a clone of farm, under the restrictions of an unprivileged container.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, rmSync, utimesSync } from 'node:fs';
import { join } from 'node:path';
import { top } from '../../support/farm-under-test.ts';
import { debianRoot } from '../../support/fresh-debian.ts';
import { withHostNode } from '../../support/host-node.ts';

const directory = join(top, '.farm', 'container');
const here = import.meta.dirname;
const base = (): string => debianRoot('container-debian-node', ['mount', 'passwd'], withHostNode);

/** The clone is /farm. It has this one's npm packages, so that only apt needs the network. */
export function makeContainer(): void {
  base();
  removeContainer();
  const clone = join(directory, 'upper', 'farm');
  mkdirSync(clone, { recursive: true });
  execFileSync('gcc', ['-static', '-o', join(directory, 'upper', 'confine'), join(here, 'confine.c')]);
  const files = '{ git ls-files -z --cached --others --exclude-standard; printf node_modules; }';
  execFileSync('sh', ['-c', `${files} | tar -c --null --ignore-failed-read -T - | tar -x -C "$0"`, clone], {
    cwd: top,
  });
  utimesSync(join(clone, 'node_modules', '.package-lock.json'), new Date(), new Date());
}

export function removeContainer(): void {
  rmSync(directory, { recursive: true, force: true });
}

/** Runs a script in the clone, and returns all that it prints. Its changes of files stay, and its processes do not. */
export async function inContainer(script: string): Promise<{ status: number; output: string }> {
  const enter = [join(here, 'enter.sh'), base(), directory, `cd /farm; exec 2>&1; ${script}`];
  const child = spawn('unshare', ['--mount', '--pid', '--fork', '--kill-child', ...enter], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  let output = '';
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    output += text;
    process.stderr.write(text);
  });
  const [status] = await once(child, 'close');
  return { status, output };
}
