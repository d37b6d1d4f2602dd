// Turns the two complaints of apt that people meet most in a build into a sentence: a package that does not exist, and a mirror that cannot be reached.
import { FarmError } from '../../base/errors.ts';

/** Returns the error for mmdebstrap's last lines, or undefined if they tell of something else. */
export function aptFailure(lines: readonly string[], suite: string): FarmError | undefined {
  const found = (form: RegExp) => lines.flatMap((line) => form.exec(line)?.slice(1).join(': ') ?? []);
  const unknown = [...found(/^E: Unable to locate package (\S+)/), ...found(/^E: Package '(\S+)' has no installation candidate/)];
  if (unknown.length > 0) {
    const hint = 'correct the name under packages: in the recipe; apt-cache search WORD finds packages, and those that are not free need components:';
    return new FarmError('program.failed', `${suite} has no package ${unknown.join(', ')}`, hint);
  }
  const [unfetched] = found(/^E: Failed to fetch (\S+) +(.*)/);
  if (unfetched === undefined) return undefined;
  const hint = 'the server needs the internet for a build: try apt-get update; behind a proxy set http_proxy; or correct mirror: and suite: in the recipe';
  return new FarmError('program.failed', `apt cannot fetch ${unfetched}`, hint);
}
