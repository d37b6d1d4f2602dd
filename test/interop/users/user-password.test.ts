// Enters passwords into the real farm user, through a script(1) terminal and through a pipe.
import { execFileSync, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { crypt } from '../../support/crypt.ts';

const command = fileURLToPath(new URL('../../../bin/farm', import.meta.url));
const directory = mkdtempSync(join(tmpdir(), 'farm-password-'));
beforeAll(
  () =>
    void execFileSync(command, [
      'init',
      directory,
      '--no-sealed',
      '--name',
      'lab',
      '--interface',
      'eth1',
      '--address',
      '10.11.0.1/24',
    ]),
);
afterAll(() => rmSync(directory, { recursive: true }));

const hashOf = (login: string): string | undefined =>
  loadFarm(directory).users.find(({ name }) => name === login)?.password;

/** Types each of `answers` when its prompt appears. */
async function atTerminal(
  words: string,
  answers: readonly string[],
): Promise<{ readonly screen: string; readonly status: number }> {
  const env = { ...process.env, SHELL: '/bin/sh', FARM: command, FARM_DIR: directory };
  const child = spawn('script', ['-q', '-e', '-f', '-E', 'always', '-c', `"$FARM" user ${words}`, '/dev/null'], {
    env,
    timeout: 50_000,
  });
  let screen = '';
  let typed = 0;
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    screen += text;
    const asked = screen.match(/Password for \w+: |Once more: /g)?.length ?? 0;
    for (; typed < asked; typed++) child.stdin.write(answers[typed] ?? '');
  });
  const [status] = await once(child, 'close');
  return { screen, status };
}

it('prompts twice on a terminal, without echo', async () => {
  const { screen, status } = await atTerminal('add ann', ['geheimX\x7fü\r', 'geheimü\r']);
  expect({ status, screen }).toEqual({ status: 0, screen: expect.not.stringContaining('geheim') });
  expect(crypt('geheimü', hashOf('ann') ?? '*')).toBe(hashOf('ann'));
});

it.each([
  ['two passwords that differ', ['one\r', 'two\r'], 'the two passwords differ'],
  ['Ctrl-C', ['\x03'], 'no password was given'],
])('adds no user after %s', async (_, answers, errorText) => {
  expect(await atTerminal('add bob', answers)).toEqual({ status: 2, screen: expect.stringContaining(errorText) });
  expect(hashOf('bob')).toBeUndefined();
});

it('reads one line from a pipe, and refuses empty input', () => {
  const piped = (input: string, ...words: readonly string[]) =>
    spawnSync(command, ['-C', directory, 'user', ...words], { input, encoding: 'utf8' });
  expect(piped('', 'add', 'eve')).toMatchObject({ status: 2, stderr: expect.stringContaining('--make-password') });
  expect(piped('first\n', 'add', 'eve').status).toBe(0);
  expect(piped(' two words ', 'passwd', 'eve')).toMatchObject({ status: 0, stdout: 'eve: new password\n' });
  expect(crypt(' two words ', hashOf('eve') ?? '*')).toBe(hashOf('eve'));
});
