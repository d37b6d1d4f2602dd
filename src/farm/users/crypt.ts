// Checks a password with the server's crypt(3), which knows every method that a node's does.
import { run } from '../../base/processes.ts';

const program = /* perl */ `
  my ($hash, $password) = split /\\n/, do { local $/; <STDIN> }, 2;
  print +(crypt($password, $hash) // '') eq $hash ? 'right' : 'wrong';
`;

/** A hash can ask for any number of rounds. */
const timeoutMs = 10_000;

/** Throws `program.missing`, `program.failed` or a `TimeoutError`. */
export async function isPasswordOf(hash: string, password: Buffer): Promise<boolean> {
  // crypt(3) would ignore what follows a NUL.
  if (password.length === 0 || password.includes(0)) return false;
  const input = Buffer.concat([Buffer.from(`${hash}\n`), password]);
  // PERL_UNICODE would decode the password.
  const env = { PATH: process.env['PATH'] };
  return String(await run('perl', ['-e', program], { input, env, signal: AbortSignal.timeout(timeoutMs) })) === 'right';
}
