// Searches the docker and podman auth files for a registry credential, in podman's order.
import { execFile } from 'node:child_process';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { errorMessage, FarmError, systemCode } from '../../base/errors.ts';
import { readInput } from '../../base/files/read-input.ts';
import { type Credential, type CredentialLookup, credentialFor, parseHelperOutput } from './credentials.ts';
import type { ImageReference } from './reference.ts';

/** Returns undefined for anonymous access. Throws `FarmError` `registry.credentials`, `program.*`. */
export async function findCredential(
  { domain, repository }: ImageReference,
  env: NodeJS.ProcessEnv,
  signal: AbortSignal,
): Promise<Credential | undefined> {
  for (const { path, named } of loginFiles(env)) {
    const text = readLogins(path, named);
    const found = text === undefined ? undefined : credentialFor(text, path, domain, repository);
    if (found === undefined) continue;
    if (found.kind !== 'helper') return found;
    const stdout = await runCredentialHelper(found, signal);
    if (stdout !== undefined) return parseHelperOutput(stdout, found.program);
  }
  return undefined;
}

const execute = promisify(execFile);

/** What docker-credential-helpers print to stdout, exiting with 1, when they have no login. */
const noLogin = /credentials not found/i;

/** Returns undefined if the helper has no login, or is not installed and no login is recorded. */
async function runCredentialHelper(
  { program, server, certain }: CredentialLookup & { readonly kind: 'helper' },
  signal: AbortSignal,
): Promise<string | undefined> {
  const running = execute(program, ['get'], { signal });
  running.child.stdin?.on('error', () => {}); // ignore EPIPE; the exit status decides
  running.child.stdin?.end(server);
  try {
    return (await running).stdout;
  } catch (error) {
    signal.throwIfAborted();
    const isMissing = systemCode(error) === 'ENOENT';
    const output =
      error instanceof Error && 'stdout' in error && 'stderr' in error ? `${error.stdout}${error.stderr}`.trim() : '';
    if (isMissing ? !certain : noLogin.test(output)) return undefined;
    if (isMissing)
      throw new FarmError(
        'program.missing',
        `${program} is not installed, but the login for ${server} is stored in it`,
        'install it, or log in again',
        error,
      );
    throw new FarmError(
      'registry.credentials',
      `${program} gives no login for ${server}: ${output.slice(0, 300)}`,
      'log in again: docker login, or podman login',
    );
  }
}

/** Lists the files to search. An explicitly `named` file must exist. */
function loginFiles(env: NodeJS.ProcessEnv): readonly { readonly path: string; readonly named: boolean }[] {
  const { REGISTRY_AUTH_FILE: file, XDG_RUNTIME_DIR: runtime, XDG_CONFIG_HOME: config, DOCKER_CONFIG: docker } = env;
  if (file !== undefined && file !== '') return [{ path: file, named: true }];
  const home = env['HOME'] ?? homedir();
  const paths = [
    // podman's location for users without a session, e.g. under sudo
    runtime === undefined || runtime === ''
      ? `/run/containers/${process.getuid?.()}/auth.json`
      : join(runtime, 'containers/auth.json'),
    join(config ?? join(home, '.config'), 'containers/auth.json'),
    join(docker ?? join(home, '.docker'), 'config.json'),
    join(home, '.dockercfg'),
  ];
  return paths.map((path) => ({ path, named: false }));
}

function readLogins(path: string, named: boolean): string | undefined {
  try {
    return readInput(path, 'settings').toString();
  } catch (error) {
    if (systemCode(error) === 'ENOENT' && !named) return undefined;
    throw new FarmError(
      'registry.credentials',
      `${path} cannot be read: ${errorMessage(error)}`,
      named ? 'REGISTRY_AUTH_FILE names it' : "run the command as the file's owner",
      error,
    );
  }
}
