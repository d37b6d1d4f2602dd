// Runs farm ssh with a fake ssh, and checks its arguments and output.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { cpCommand } from '../../../src/cli/nodes/cp.ts';
import { sshCommand } from '../../../src/cli/nodes/ssh.ts';
import { labDirectory } from '../../../src/config/directory.ts';
import { writeProcess } from '../../../src/lab/lab-process.ts';
import { foldOutputs } from '../../../src/nodes/ssh/ssh.ts';
import { fakeProgram } from '../../support/on-path.ts';
import { type CommandResult, runCommand } from '../../support/run-command.ts';

const directory = mkdtempSync(join(tmpdir(), 'farm-ssh-'));
const ssh = fakeProgram(
  'ssh',
  `const address = args[args.indexOf('--') + 1];
const last = Number(address.split('.').at(-1));
const word = args.at(-1);
if (word === 'kernel') console.log(last === 13 ? '6.1' : '6.12');
else if (word === 'split') { console.log('one\\ntwo'); process.stderr.write('three'); }
else if (word === 'fail') process.exit(last === 12 ? 7 : 3);
else if (word === 'away') { console.error('No route to host'); process.exit(255); }
else console.log(process.argv.length);`,
);
beforeAll(() => {
  mkdirSync(join(directory, 'state'));
  const nodes = [1, 2, 3, 4].map(
    (id) => `  n${id}: { id: ${id}, mac: "52:54:00:00:00:0${id}", ip: 10.11.0.${10 + id} }\n`,
  );
  writeFileSync(
    join(directory, 'farm.yaml'),
    `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\nprofiles: { default: {} }\nnodes:\n${nodes.join('')}`,
  );
});
afterEach(() => rmSync(join(directory, 'state', 'known_hosts'), { force: true }));
afterAll(() => {
  ssh.remove();
  rmSync(directory, { recursive: true });
});
const farmSsh = (...words: readonly string[]): Promise<CommandResult> =>
  runCommand(sshCommand(), directory, ['ssh', ...words]);

it('farm ssh and farm cp say why they cannot log in as a user of a sealed farm', async () => {
  const config = join(directory, 'farm.yaml');
  const before = readFileSync(config, 'utf8');
  writeFileSync(config, `${before}sealed: true\nusers: { ann: { uid: 1001 } }\n`);
  onTestFinished(() => writeFileSync(config, before));
  const refusal = { status: 2, stderr: expect.stringContaining('sealed, so ann logs in with a password') };
  expect(await farmSsh('-l', 'ann', 'n2', '--', 'ls')).toMatchObject(refusal);
  expect(await runCommand(cpCommand(), directory, ['cp', '-l', 'ann', config, 'n2:'])).toMatchObject(refusal);
  expect((await farmSsh('n2', '--', 'ls')).status).toBe(0);
});

describe('farm ssh', () => {
  it('calls ssh for each node, at its address, without a prompt', async () => {
    const before = ssh.calls().length;
    expect((await farmSsh('n2', '--', 'ls', '-l', '/etc')).status).toBe(0);
    expect(ssh.calls().slice(before)).toEqual([
      [
        ...['-T', '-n', '-o', 'BatchMode=yes', '-o', 'LogLevel=ERROR', '-o', 'ConnectTimeout=60'],
        ...[
          '-o',
          'ServerAliveInterval=10',
          '-o',
          'ServerAliveCountMax=9',
          '-l',
          'root',
          '--',
          '10.11.0.12',
          'ls',
          '-l',
          '/etc',
        ],
      ],
    ]);
  });

  it("waits longer for a lab's emulated PC than for a real one", async () => {
    const secondsOf = (call: readonly string[] = []): number => Number(/ConnectTimeout=(\d+)/.exec(call.join())?.[1]);
    await farmSsh('n2', '--', 'ls');
    const nsenter = fakeProgram('nsenter', '');
    onTestFinished(nsenter.remove);
    const lab = labDirectory(directory);
    mkdirSync(lab);
    onTestFinished(() => rmSync(lab, { recursive: true }));
    writeProcess(lab, process.pid, false);
    expect((await farmSsh('n2', '--', 'ls')).status).toBe(0);
    expect(secondsOf(nsenter.calls().at(-1))).toBeGreaterThan(secondsOf(ssh.calls().at(-1)));
  });

  it('trusts only the farm’s host keys, if it has them', async () => {
    const keys = join(directory, 'state', 'known_hosts');
    writeFileSync(keys, '');
    const before = ssh.calls().length;
    await farmSsh('n1', '-l', 'me', '--', 'true');
    const [call = []] = ssh.calls().slice(before);
    expect(call).toEqual(
      expect.arrayContaining([`UserKnownHostsFile="${keys}"`, 'StrictHostKeyChecking=yes', 'HostKeyAlias=n1', 'me']),
    );
  });

  it('prefixes each line with the node name, on its original stream', async () => {
    expect(await farmSsh('n1', '--', 'split')).toEqual({
      stdout: 'n1: one\nn1: two\n',
      stderr: 'n1: three\n',
      status: 0,
    });
  });

  it('prints identical output from several nodes once', async () => {
    expect(await farmSsh('all', '--fold', '--', 'kernel')).toEqual({
      stdout: 'n[1-2,4]: 6.12\nn3: 6.1\n',
      stderr: '',
      status: 0,
    });
  });

  it('leaves out excluded nodes, and prints everything as JSON for programs', async () => {
    const { stdout } = await farmSsh('all', '-x', 'n[2-4]', '--json', '--', 'kernel');
    expect(JSON.parse(stdout)).toEqual([{ node: 'n1', status: 0, lines: [{ stream: 'stdout', text: '6.12' }] }]);
  });

  it('exits with the highest status', async () => {
    expect(await farmSsh('n1,n2', '--', 'fail')).toEqual({
      stdout: '',
      stderr: 'n1: ended with 3\nn2: ended with 7\n',
      status: 7,
    });
  });

  it('lists nodes that cannot be reached', async () => {
    const { stderr, status } = await farmSsh('n[1-3]', '--fold', '--', 'away');
    expect(stderr).toMatch(/^n\[1-3\]: No route to host\nn\[1-3\]: ssh failed\n {2}is the node up\?/);
    expect(stderr).toContain("the node's host key must be in your own known_hosts, because the farm's key");
    expect(status).toBe(255);
  });

  it('needs nodes and a command', async () => {
    expect(await farmSsh('n9', '--', 'true')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('this farm has no node n9'),
    });
  });
});

describe('folding', () => {
  const result = (node: string, status: number, ...lines: readonly string[]) => ({
    node,
    status,
    lines: lines.map((line) => ({
      stream: line.startsWith('!') ? ('stderr' as const) : ('stdout' as const),
      text: line,
    })),
  });
  it.each([
    ['the order of the streams is chance', [result('n1', 0, 'a', '!b'), result('n2', 0, '!b', 'a')], ['n[1-2]']],
    ['another status is another end', [result('n1', 0, 'a'), result('n2', 1, 'a')], ['n1', 'n2']],
    ['the same words on another stream differ', [result('n1', 0, '!a'), result('n2', 0, 'a')], ['n1', 'n2']],
  ] as const)('%s', (_name, outputs, names) => {
    expect(foldOutputs(outputs).map(({ name }) => name)).toEqual(names);
  });
});
