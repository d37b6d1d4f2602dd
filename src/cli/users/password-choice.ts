// Obtains a password according to the options: prompted, read from stdin, generated or none.
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { type Command, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { makePassword, passwordProblem } from '../../users/passwords.ts';
import type { Secret } from '../../users/person.ts';

export interface PasswordOptions {
  readonly makePassword?: boolean;
  /** False after --no-password. */
  readonly password: boolean;
  readonly mustChange?: boolean;
  readonly dryRun?: boolean;
}

export interface ChosenPassword {
  readonly secret: Secret;
  /** The generated password, which must be shown to the user. */
  readonly made?: string;
}

export const mustChangeOption = (): Option =>
  new Option('--must-change', 'make the user choose a new password at the next login');

export function withPasswordOptions(command: Command): Command {
  return command
    .addOption(
      new Option('--make-password', 'generate a password and print it once instead of prompting').conflicts('password'),
    )
    .option('--no-password', 'allow ssh keys only; not in a sealed farm')
    .addOption(mustChangeOption().conflicts('password'));
}

/** A dry run does not prompt; it uses a throwaway password. Throws `password.invalid`. */
export async function choosePassword(
  login: string,
  { password, makePassword: generate, dryRun }: PasswordOptions,
): Promise<ChosenPassword> {
  if (!password) return { secret: { kind: 'none' } };
  if (generate !== true && dryRun !== true)
    return { secret: { kind: 'plain', text: await promptPassword(login, passwordHint) } };
  const text = makePassword();
  return { secret: { kind: 'plain', text }, ...(dryRun !== true && { made: text }) };
}

const passwordHint =
  'type it at a terminal, pass it on standard input, or use --make-password or --no-password; nothing was changed';

const maxStdinBytes = 2 ** 20;

/** Prompts on a terminal, twice for a new password; otherwise reads the first line of stdin. */
export async function promptPassword(owner: string, hint: string, { isNew = true } = {}): Promise<string> {
  const terminal = process.stdin.isTTY === true;
  // readline disables terminal echo and echoes to its output stream instead, so discard that output.
  const nullOutput = new Writable({ write: (_chunk, _encoding, done) => done() });
  const input = createInterface({ input: process.stdin, output: nullOutput, terminal, historySize: 0 });
  const lines = input[Symbol.asyncIterator]();
  // readline would collect a line of any length.
  let receivedBytes = 0;
  const count = ({ length }: Buffer): void => {
    receivedBytes += length;
    if (receivedBytes > maxStdinBytes)
      process.stdin.destroy(new FarmError('password.invalid', 'standard input is too long for a password', hint));
  };
  process.stdin.on('data', count);
  const ask = async (question: string): Promise<string> => {
    if (terminal) process.stderr.write(question);
    const { done, value } = await lines.next();
    if (terminal) process.stderr.write('\n');
    if (done === true) throw new FarmError('password.invalid', 'no password was given', hint);
    return value;
  };
  try {
    const password = await ask(`Password for ${owner}: `);
    const problem = passwordProblem(password);
    if (problem !== undefined) throw new FarmError('password.invalid', problem, hint);
    if (terminal && isNew && (await ask('Once more: ')) !== password)
      throw new FarmError('password.invalid', 'the two passwords differ', 'try again; nothing was changed');
    return password;
  } finally {
    process.stdin.off('data', count);
    input.close();
  }
}
