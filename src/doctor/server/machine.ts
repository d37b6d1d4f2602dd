// Checks the server itself: doctor's privileges, the service, the accounts that nodes get, the key and the clock. Pure.
import { join } from 'node:path';
import { shellWord } from '../../base/shell.ts';
import { stateDirectory } from '../../config/directory.ts';
import type { Farm } from '../../config/farm.ts';
import type { ServerFacts } from '../facts.ts';
import type { Finding } from '../finding.ts';

export function privilegeFindings({ isRoot, serving }: ServerFacts): readonly Finding[] {
  if (isRoot || serving) return [];
  return [
    {
      check: 'rights',
      state: 'warn',
      message: 'only root can check the ports below 1024 and look for other DHCP servers',
      hint: 'sudo farm doctor',
    },
  ];
}

export function serviceFindings({ serving, isServiceEnabled = false }: ServerFacts): readonly Finding[] {
  if (serving || !isServiceEnabled) return [];
  return [
    {
      check: 'server',
      state: 'bad',
      message: 'farm.service is enabled, but the server is not running, so no PC can boot',
      hint: 'journalctl -u farm shows why it has stopped; to start it, run: systemctl start farm',
    },
  ];
}

export function startFindings({ startErrors = [] }: ServerFacts): readonly Finding[] {
  return startErrors.map((error) => ({ check: 'server', state: 'bad', ...error }));
}

export function serverUserFindings(
  { usersFromServer: wanted }: Farm,
  { serverAccounts: fact }: ServerFacts,
): readonly Finding[] {
  if (wanted === undefined || fact === undefined) return [];
  const check = 'users of this server';
  if (fact.kind === 'failed') return [{ check, state: 'bad', message: fact.why, hint: fact.hint }];
  const { users, warnings } = fact;
  if (users.length === 0) {
    const hint =
      'correct `uids` of `users_from_server`; getent passwd lists the ' +
      'accounts, but farm ignores those from LDAP and NIS';
    return [
      ...warnings.map((message): Finding => ({ check, state: 'warn', message })),
      {
        check,
        state: 'warn',
        message: `this server has no account with a uid from ${wanted.first} to ${wanted.last}`,
        hint,
      },
    ];
  }
  const shown = users.slice(0, 8).join(', ');
  return [
    { check, state: 'ok', message: `${users.length} on nodes: ${shown}${users.length > 8 ? ', ...' : ''}` },
    ...warnings.map(
      (message): Finding => ({
        check,
        state: 'warn',
        message,
        hint: 'correct the account on this server, or list it under `except` in `users_from_server`',
      }),
    ),
  ];
}

export function keyFinding({ directory }: Farm, { keyMode }: ServerFacts): Finding {
  if ((keyMode & 0o077) === 0) return { check: 'key', state: 'ok', message: 'only its owner can read state/key' };
  return {
    check: 'key',
    state: 'bad',
    message: `others can read state/key (mode ${keyMode.toString(8)}), and anyone who has this key can forge the farm's file handles and messages`,
    hint: `chmod 600 ${shellWord(join(stateDirectory(directory), 'key'))}`,
  };
}

export function clockFinding({ clockSynchronised }: ServerFacts): Finding {
  if (clockSynchronised !== false)
    return {
      check: 'clock',
      state: 'ok',
      message: clockSynchronised === true ? 'synchronised' : 'synchronisation status unknown',
    };
  return {
    check: 'clock',
    state: 'warn',
    message: "this server's clock is not synchronised, so files that nodes write may get the wrong time",
    hint: 'timedatectl set-ntp true',
  };
}
