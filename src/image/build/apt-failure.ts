// Explains the most common apt failures: an unknown package, a wrong key, and a mirror that is unreachable, incomplete
// or out of date.
import { FarmError } from '../../base/errors.ts';

const seeOffline = '(farm docs images/building#an-offline-mirror)';
const keyHint =
  "name a file with its current key in the recipe: key: under repositories:, or keyring: for the distribution's mirror";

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
  const [unparsed] = found(/^E: (?:Syntax error|Invalid record in the preferences file) .*(\/etc\/apt\/.*)/);
  if (unparsed !== undefined)
    return new FarmError(
      'program.failed',
      `apt cannot read ${unparsed}`,
      'correct that file under files: in the recipe',
    );
  const [unsigned] = found(/^E: The repository '(.*)' is not signed/);
  const reasons = found(/^W: (?:GPG error|OpenPGP signature verification failed): .*?Release: (.*)/);
  const [unfetched] = found(/^E: Failed to fetch (\S+) +(.*)/);
  // apt also calls a repository unsigned if a proxy refuses it.
  if (unsigned !== undefined && (reasons.length > 0 || unfetched === undefined)) {
    return new FarmError(
      'program.failed',
      [`apt cannot verify the repository ${unsigned}`, ...reasons].join(': '),
      reasons.length === 0
        ? 'if its directory in dists/ has neither InRelease nor Release.gpg, copy them too, or sign the repository; ' +
            `otherwise ${keyHint}`
        : keyHint,
    );
  }
  const allAbsent = found(/^E: The repository '(.*)' does not have a Release file/);
  const [absent] = allAbsent;
  if (absent !== undefined) {
    const hasRelease = !allAbsent.some((each) => each.includes(` ${suite} `));
    const optional = hasRelease ? optionalArchiveHint(allAbsent.join('\n'), suite) : undefined;
    const hint =
      optional ??
      "correct its address and suite: in the recipe, or name a mirror: if it is this server's; a flat repository has suite: ./";
    return new FarmError('program.failed', `apt finds no repository ${absent}`, hint);
  }
  if (unfetched === undefined) return validityFailure(lines);
  const answered = reachedMirrorHint(unfetched);
  const proxy = hasProxy
    ? `the build uses the proxy of this server's apt; to reach a host without it, add Acquire::http::Proxy::HOST "DIRECT"; to /etc/apt/apt.conf`
    : 'behind a proxy set Acquire::http::Proxy in /etc/apt/apt.conf, or http_proxy';
  const urls = found(/^E: Failed to fetch (\S+)/);
  const isOnlyOptional = urls.every((url) => optionalArchiveHint(url, suite) !== undefined);
  const hint = isOnlyOptional
    ? `${optionalArchiveHint(urls.join('\n'), suite)}; or, ${answered ?? proxy}`
    : (answered ??
      `a build needs the internet or a mirror: try apt-get update; ${proxy}; or correct mirror:, suite: or repositories: in the recipe`);
  return new FarmError('program.failed', `apt cannot fetch ${unfetched}`, hint);
}

/** Returns a hint if the mirror has answered, so that the network is not the cause. */
function reachedMirrorHint(failure: string): string | undefined {
  const [, origin] = /^(\w+:\/\/[^/]+)\S*: 401 /.exec(failure) ?? [];
  if (origin !== undefined)
    return (
      `it needs a password, or another one: write the line "machine ${origin} login USER password PASSWORD" into a ` +
      'file /etc/apt/auth.conf.d/NAME.conf of this server, which the user who builds can read'
    );
  if (/certificate verif/i.test(failure))
    return (
      "add the mirror's CA to those of this server (update-ca-certificates), and check the certificate's name and " +
      'dates; or use http://, since apt checks the signatures either way'
    );
  if (/Release(\.gpg)?: /.test(failure) || !/: (404 |Hash Sum mismatch|File has unexpected size)/.test(failure))
    return undefined;
  return `the mirror is incomplete, or is being updated: copy it again, with the architectures ${/[-_]i386\b/.test(failure) ? 'amd64, i386' : 'amd64'} and all ${seeOffline}`;
}

/** Names the keys that replace or omit the archives of updates and security fixes, if `text` mentions one of them. */
function optionalArchiveHint(text: string, suite: string): string | undefined {
  const words = text.split(/[\s/]/);
  const keys = ['updates', 'security'].filter((key) => words.includes(`${suite}-${key}`));
  if (keys.length === 0) return undefined;
  const named = keys.map((key) => `${key}:`).join(' and ');
  const omitted = keys.map((key) => `${key}: none`).join(' and ');
  return `name a mirror that has it with ${named} in the recipe, or do without it: ${omitted} ${seeOffline}`;
}

/** apt compares the Date and Valid-Until of each Release file with the server's clock. */
function validityFailure(lines: readonly string[]): FarmError | undefined {
  const pattern = /^E: Release file for (\S+) is (expired|not valid yet) \(invalid (?:since|for another) ([^)]*)\)/;
  const [, url, state, span] = lines.map((line) => pattern.exec(line)).find((match) => match !== null) ?? [];
  if (state === undefined) return undefined;
  if (state !== 'expired')
    return new FarmError(
      'program.failed',
      `${url} is dated ${span} after this server's clock`,
      'set the clock of this server; date shows it',
    );
  return new FarmError(
    'program.failed',
    `${url} expired ${span} ago, so the mirror may lack security fixes`,
    "update the mirror, and check this server's clock; or, if you know that your copy is old, write " +
      `accept_expired: true into the recipe; apt still checks all signatures ${seeOffline}`,
  );
}
