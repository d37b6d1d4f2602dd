// Hashes and checks passwords with the server's crypt(3), which knows every method that a node's does.
import { randomBytes } from 'node:crypto';
import { promisify } from 'node:util';
import { errorMessage, FarmError } from '../errors.ts';
import { koffi } from '../installed/koffi.ts';
import { run } from '../processes.ts';
import checkProgram from './check.pl' with { type: 'text' };

/** The longest check. A hash can ask for any number of rounds, so Perl checks it, in a process that can be killed. */
const timeoutMs = 10_000;

/** Where crypt(3) is: on Debian and SUSE, on Red Hat, and in musl's C library. */
const libraries = ['libcrypt.so.1', 'libcrypt.so.2', null];
/** The size of glibc's struct crypt_data, which is the largest. */
const cryptDataBytes = 131_232;

type Crypt = (password: Buffer, setting: string, data: Buffer) => Promise<string | null>;

let crypt: Crypt | undefined;

/** Throws `program.missing`, `program.failed` or a `TimeoutError`. */
export async function isPasswordOf(hash: string, password: Buffer): Promise<boolean> {
  // crypt(3) would ignore what follows a NUL.
  if (password.length === 0 || password.includes(0)) return false;
  const input = Buffer.concat([Buffer.from(`${hash}\n`), password]);
  // PERL_UNICODE would decode the password.
  const env = { PATH: process.env['PATH'] };
  const answer = await run('perl', ['-e', checkProgram], { input, env, signal: AbortSignal.timeout(timeoutMs) });
  return String(answer) === 'right';
}

/** Returns a sha512crypt hash of each password, with a new salt, from libuv's pool. Throws `program.native`. */
export function hashPasswords(passwords: readonly string[]): Promise<readonly string[]> {
  return Promise.all(
    passwords.map(async (password) => {
      crypt ??= loadCrypt();
      const setting = `$6$${newSalt()}$`;
      const hash = await crypt(Buffer.from(`${password}\0`), setting, Buffer.alloc(cryptDataBytes));
      if (hash?.startsWith(setting) === true) return hash;
      throw new FarmError('program.native', "this server's crypt(3) cannot make a sha512crypt hash of a password");
    }),
  );
}

function loadCrypt(): Crypt {
  const native = koffi();
  const reasons: string[] = [];
  for (const name of libraries) {
    try {
      const cryptR = native.load(name).func('const char *crypt_r(const void *key, const char *setting, void *data)');
      return promisify(cryptR.async) as Crypt;
    } catch (error) {
      reasons.push(errorMessage(error));
    }
  }
  throw new FarmError('program.native', `crypt(3) cannot be loaded: ${reasons.join('; ')}`, 'install libxcrypt');
}

/** Returns 16 characters of the alphabet of crypt(5), which has `.` where base64 has `+`. */
function newSalt(): string {
  return randomBytes(12).toString('base64').replaceAll('+', '.');
}
