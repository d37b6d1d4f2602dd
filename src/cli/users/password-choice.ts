// Gets passwords in the way that the options say: typed without an echo, read from standard input, made, or none.
import { createInterface } from 'node:readline';
import { Writable } from 'node:stream';
import { type Command, Option } from 'commander';
import { FarmError } from '../../base/errors.ts';
import { makePassword, passwordFault } from '../../farm/users/passwords.ts';
import type { Secret } from '../../farm/users/person.ts';

export interface PasswordOptions {
  readonly makePassword?: boolean;
  /** False after --no-password. */
  readonly password: boolean;
  readonly dryRun?: boolean;
}

export interface Chosen {
  readonly secret: Secret;
  /** The password, if farm has made it and so has to tell it. */
  readonly made?: string;
}

export function withPasswordOptions(command: Command): Command {
  return command
    .addOption(new Option('--make-password', 'make a password and print it once, instead of asking for one').conflicts('password'))
    .option('--no-password', 'no password is right: only ssh keys log in');
}

/** A dry run asks nobody, and tells no password: the one whose hash it shows is thrown away. Throws `password.invalid`. */
export async function choosePassword(login: string, { password, makePassword: isMade, dryRun }: PasswordOptions): Promise<Chosen> {
  if (!password) return { secret: { kind: 'none' } };
  if (isMade !== true && dryRun !== true) return { secret: { kind: 'plain', text: await typedPassword(login) } };
  const text = makePassword();
  return { secret: { kind: 'plain', text }, ...(dryRun !== true && { made: text }) };
}

const otherWays = 'type it at a terminal, give it as a line on standard input, or say --make-password or --no-password; nothing was changed';

/** Asks twice at a terminal; reads the first line of any other input. */
async function typedPassword(login: string): Promise<string> {
  const terminal = process.stdin.isTTY === true;
  // readline switches the terminal's echo off and echoes by itself, into this stream.
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  const input = createInterface({ input: process.stdin, output: nowhere, terminal, historySize: 0 });
  const lines = input[Symbol.asyncIterator]();
  const ask = async (question: string): Promise<string> => {
    if (terminal) process.stderr.write(question);
    const { done, value } = await lines.next();
    if (terminal) process.stderr.write('\n');
    if (done === true) throw new FarmError('password.invalid', 'no password was given', otherWays);
    return value;
  };
  try {
    const password = await ask(`Password for ${login}: `);
    const fault = passwordFault(password);
    if (fault !== undefined) throw new FarmError('password.invalid', fault, otherWays);
    if (terminal && (await ask('Once more: ')) !== password)
      throw new FarmError('password.invalid', 'the two passwords differ', 'try again; nothing was changed');
    return password;
  } finally {
    input.close();
  }
}
