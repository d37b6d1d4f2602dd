// A farm.yaml with two users and comments, on which tests run farm user.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import { loadFarm } from '../../../src/config/config.ts';
import { commandNamed } from '../../support/commands.ts';
import { crypt } from '../../support/crypt.ts';
import { type CommandResult, runCommand } from '../../support/run-command.ts';

export const head = `# The room
name: lab
sealed: false
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: { shared: [/home] } }
groups: { staff: { gid: 2000 } }
`;
export const start = `${head}users:
  # Teachers
  ann: { uid: 1001, full_name: Ann Example } # room 2
  bob:
    uid: 1002 # since May
    password: "$6$old$abcdefgh" # ask Ann
# The machines
nodes: {}
`;

export let directory = '';
export const config = (): string => readFileSync(join(directory, 'farm.yaml'), 'utf8');
export const configure = (text: string): void => writeFileSync(join(directory, 'farm.yaml'), text, { mode: 0o600 });
export const user = async (...words: readonly string[]): Promise<CommandResult> =>
  runCommand(await commandNamed('user'), directory, ['user', ...words]);
export const account = (name: string) => loadFarm(directory).users.find((each) => each.name === name);
export const logins = (): readonly string[] =>
  loadFarm(directory).users.map(({ name, uid, fullName }) => `${name} ${uid} ${fullName}`);
export const opens = (name: string, password = ''): boolean =>
  crypt(password, account(name)?.password ?? '*') === account(name)?.password;

export function file(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

/** Gives each test a new farm directory. */
export function useFarm(): void {
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'farm-user-'));
    configure(start);
  });
  afterEach(() => rmSync(directory, { recursive: true }));
}
