// farm ssh and farm cp against OpenSSH's sshd, with the host keys that nodes get, in a network namespace.
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { makeImage } from '../../support/made-image.ts';
import { initLab } from '../../support/new-farm.ts';
import { outputInProcess } from '../support/in-process.ts';
import { ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const command = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
const top = mkdtempSync(join(tmpdir(), 'farm-sshd-'));
const directory = join(top, 'lab');
const space = `sshd${process.pid % 10_000}`;
const servers: ChildProcess[] = [];
const at = (...parts: readonly string[]): string => join(top, ...parts);

function farm(...words: readonly string[]): {
  readonly stdout: string;
  readonly stderr: string;
  readonly status: number | null;
} {
  const env = { PATH: `${at('bin')}:${process.env['PATH']}`, TMPDIR: at('scratch') };
  const { stdout, stderr, status } = spawnSync('ip', ['netns', 'exec', space, command, '-C', directory, ...words], {
    cwd: top,
    env,
    encoding: 'utf8',
  });
  return { stdout, stderr, status };
}

/**
 * Starts an sshd with the host key of `keyOf`, a private /run and its own accounts. Root's home is named after the
 * node.
 */
async function startNode(name: string, address: string, keyOf: string): Promise<void> {
  mkdirSync(at(name));
  const key = await outputInProcess(directory, 'overlay', 'show', '/etc/ssh/ssh_host_ed25519_key', '--node', keyOf);
  writeFileSync(at(`${name}.key`), key, { mode: 0o600 });
  writeFileSync(at(`${name}.passwd`), `root:*:0:0::${at(name)}:/bin/sh\nsshd:*:100:65534::/run/sshd:/bin/false\n`);
  const settings = [
    `ListenAddress ${address}`,
    `HostKey ${at(`${name}.key`)}`,
    `AuthorizedKeysFile ${at('id.pub')}`,
    'StrictModes no',
    'PidFile none',
  ];
  writeFileSync(at(`${name}.conf`), `${[...settings, 'Subsystem sftp internal-sftp'].join('\n')}\n`);
  const script =
    /* sh */ 'mount -t tmpfs -o mode=755 none /run && mkdir -m 755 /run/sshd && mount --bind "$1.passwd" /etc/passwd && exec /usr/sbin/sshd -D -e -f "$1.conf"';
  const server = spawn('ip', ['netns', 'exec', space, 'unshare', '--mount', 'sh', '-c', script, 'sh', at(name)], {
    stdio: ['ignore', 'ignore', 'pipe'],
  });
  servers.push(server);
  let output = '';
  await new Promise<void>((resolve, reject) => {
    server.stderr.on('data', (text) => {
      output += text;
      if (output.includes('Server listening')) resolve();
    });
    server.on('close', () => reject(new Error(`sshd has ended: ${output}`)));
  });
}

beforeAll(async () => {
  makeSpaces([space]);
  ip('-n', space, 'link', 'set', 'lo', 'up');
  for (const last of [10, 11, 12, 13]) ip('-n', space, 'addr', 'add', `10.11.0.${last}/32`, 'dev', 'lo');
  for (const name of ['bin', 'scratch']) mkdirSync(at(name));
  initLab(directory);
  await outputInProcess(directory, 'add-node', ...[1, 2, 3, 4].map((id) => `52:54:00:00:00:0${id}`));
  await makeImage(join(directory, 'images'), { name: 'debian-13', files: { 'etc/hostname': 'x' } });
  execFileSync('ssh-keygen', ['-q', '-t', 'ed25519', '-N', '', '-f', at('id')]);
  // The real programs, but without the settings, keys and known hosts of whoever runs the test.
  writeFileSync(
    at('config'),
    `IdentityFile ${at('id')}\nIdentitiesOnly yes\nUserKnownHostsFile ${at('known_hosts')}\n`,
  );
  for (const name of ['ssh', 'scp'])
    writeFileSync(at('bin', name), `#!/bin/sh\nexec /usr/bin/${name} -F '${at('config')}' "$@"\n`, { mode: 0o755 });
  // n3 has the key of another node, and n4 is off.
  await startNode('n1', '10.11.0.10', 'n1');
  await startNode('n2', '10.11.0.11', 'n2');
  await startNode('n3', '10.11.0.12', 'n1');
});
afterAll(async () => {
  const running = servers.filter(({ exitCode, signalCode }) => exitCode === null && signalCode === null);
  await Promise.all(running.map((server) => server.kill('SIGTERM') && once(server, 'exit')));
  removeNamespaces([space]);
  rmSync(top, { recursive: true });
});

describe('farm ssh', () => {
  it("knows the nodes' host keys, and leaves no file behind", () => {
    expect(farm('ssh', '--fold', 'n[1-2]', '--', 'echo', 'here')).toMatchObject({
      stdout: 'n[1-2]: here\n',
      status: 0,
    });
    expect(readdirSync(at('scratch'))).toEqual([]);
  });

  it('refuses a machine with a different key, unless the user trusts that key', () => {
    expect(farm('ssh', 'n3', '--', 'true')).toMatchObject({
      status: 255,
      stderr: expect.stringContaining('Host key verification failed'),
    });
    writeFileSync(at('known_hosts'), `10.11.0.12 ${execFileSync('ssh-keygen', ['-y', '-f', at('n3.key')])}`);
    const { status } = farm('ssh', 'n3', '--', 'true');
    rmSync(at('known_hosts'));
    expect(status).toBe(0);
  });
});

describe('farm cp', () => {
  it('copies files and directories to nodes, with their modes', () => {
    mkdirSync(at('tasks'));
    writeFileSync(at('tasks/one'), 'one');
    writeFileSync(at('-a: $b'), 'two');
    chmodSync(at('-a: $b'), 0o750);
    expect(farm('cp', '-r', 'tasks', './-a: $b', 'n[1-2]:')).toEqual({
      stdout: 'n[1-2]: copied\n',
      stderr: '',
      status: 0,
    });
    expect(['n1/tasks/one', 'n2/-a: $b'].map((path) => readFileSync(at(path), 'utf8'))).toEqual(['one', 'two']);
    expect(statSync(at('n1/-a: $b')).mode & 0o777).toBe(0o750);
  });

  it('copies from nodes into per-node directories, strips set-uid bits, and reports failed nodes', () => {
    for (const name of ['n1', 'n2']) {
      writeFileSync(at(name, 'my result'), name);
      chmodSync(at(name, 'my result'), 0o4755);
    }
    const { stdout, stderr, status } = farm('cp', 'all:my result', 'results');
    expect({ stdout, status }).toEqual({ stdout: 'n[1-2]: copied\n', status: 1 });
    expect(stderr).toMatch(
      /n3: Host key verification failed[\s\S]*n4: .*Connection refused[\s\S]*n4: copy failed or incomplete/,
    );
    expect(readdirSync(at('results')).sort()).toEqual(['n1', 'n2']);
    expect(readFileSync(at('results/n2/my result'), 'utf8')).toBe('n2');
    expect(statSync(at('results/n2/my result')).mode & 0o7000).toBe(0);
  });

  it("includes scp's messages in the JSON output", () => {
    const { stdout, status } = farm('cp', '--json', '-x', 'n[2-4]', 'all:absent', 'results');
    expect([status, JSON.parse(stdout)]).toMatchObject([
      1,
      [{ node: 'n1', status: 1, lines: [{ text: expect.stringContaining('No such file') }] }],
    ]);
  });

  it.each([
    ['config', 'needs a source and a destination'],
    ['config id', 'must be on nodes, and the other on this machine'],
    ['n1:a n2:b', 'must be on nodes, and the other on this machine'],
    ['n1:a n2:b here', 'on the same nodes'],
    ['absent bin n1:', 'there is no absent\nbin is a directory, which needs -r'],
    ['n1:a config', 'config is not a directory'],
    ['config n9:', 'no node n9'],
  ])('refuses %s', (words, errorText) => {
    expect(farm('cp', ...words.split(' '))).toMatchObject({ status: 2, stderr: expect.stringContaining(errorText) });
  });
});
