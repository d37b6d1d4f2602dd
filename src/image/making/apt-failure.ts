// Explains the most common apt failures: an unknown package, a wrong key and an unreachable mirror.
import { FarmError } from '../../base/errors.ts';

/** Returns undefined if mmdebstrap's output matches none. `hasProxy` is true if the server's apt has a proxy. */
export function aptFailure(lines: readonly string[], suite: string, hasProxy = false): FarmError | undefined {
  const found = (pattern: RegExp) => lines.flatMap((line) => pattern.exec(line)?.slice(1).join(': ') ?? []);
  const unknown = [
    ...found(/^E: Unable to locate package (\S+)/),
    ...found(/^E: Package '(\S+)' has no installation candidate/),
  ];
  if (unknown.length > 0) {
    const hint =
      'correct the name under packages: in the recipe; apt-cache search WORD finds packages; a non-free one also needs its component under components:';
    return new FarmError('program.failed', `${suite} has no package ${unknown.join(', ')}`, hint);
  }
  const [unsigned] = found(/^E: The repository '(.*)' is not signed/);
  const reasons = found(/^W: (?:GPG error|OpenPGP signature verification failed): .*?Release: (.*)/);
  const [unfetched] = found(/^E: Failed to fetch (\S+) +(.*)/);
  // apt also calls a repository unsigned if a proxy refuses it.
  if (unsigned !== undefined && (reasons.length > 0 || unfetched === undefined)) {
    return new FarmError(
      'program.failed',
      [`apt cannot verify the repository ${unsigned}`, ...reasons].join(': '),
      "name a file with its current key in the recipe: key: under repositories:, or keyring: for the distribution's mirror",
    );
  }
  const [absent] = found(/^E: The repository '(.*)' does not have a Release file/);
  if (absent !== undefined) {
    const hint =
      "correct its address and suite: in the recipe, or name a mirror: if it is this server's; a flat repository has suite: ./";
    return new FarmError('program.failed', `apt finds no repository ${absent}`, hint);
  }
  if (unfetched === undefined) return undefined;
  const proxy = hasProxy
    ? `the build uses the proxy of this server's apt; to reach a host without it, add Acquire::http::Proxy::HOST "DIRECT"; to /etc/apt/apt.conf`
    : 'behind a proxy set Acquire::http::Proxy in /etc/apt/apt.conf, or http_proxy';
  const hint = `the server needs the internet for a build: try apt-get update; ${proxy}; or correct mirror:, suite: or repositories: in the recipe`;
  return new FarmError('program.failed', `apt cannot fetch ${unfetched}`, hint);
}
