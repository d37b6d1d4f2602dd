// Finds the distribution's own mirror among the sources of the server's apt. Other vendors' repositories can have the
// same path, suite and component, so it weighs what else is known of an entry. It sends no request.
import { type Distribution, distributions } from '../mirror.ts';
import { readSources, type Source } from './sources.ts';

const debianCodeNames = ['buster', 'bullseye', 'bookworm', 'trixie', 'forky', 'duke', 'sid'];
const debianAliases = ['oldoldstable', 'oldstable', 'stable', 'testing', 'unstable'];

/** Installers write the distribution's sources to these files. */
const mainFiles = ['sources.list', 'debian.sources', 'ubuntu.sources'];

/** These lack current releases, or amd64. */
const partialArchive = /^https?:\/\/(snapshot[.-]|archive\.debian\.org|old-releases\.)|\/\d{8}T\d{6}Z$|-ports$/;

/** Returns the mirror that the server uses for the distribution, or else the official one. */
export function hostMirror(distribution: Distribution, root = '/'): string {
  const sources = readSources(root);
  const ranked = sources
    .filter((source) => canBeMirror(distribution, source))
    .map((source) => ({ url: source.url, rank: rankOf(distribution, source, sources) }))
    .filter(({ rank }) => rank > 0)
    .sort((one, other) => other.rank - one.rank);
  return ranked[0]?.url ?? distributions[distribution].mirror;
}

/** The suite must be a release itself, not its security fixes or backports. */
function canBeMirror(distribution: Distribution, { url, suite, components, origin }: Source): boolean {
  if (!/^https?:\/\//.test(url) || partialArchive.test(url) || !components.includes('main')) return false;
  if (origin === distributions[distribution].origin) return /^[a-z]+$/.test(suite);
  const isDebian = [...debianCodeNames, ...debianAliases].includes(suite);
  if (distribution === 'debian') return isDebian;
  const looksLikeUbuntu = url.endsWith('/ubuntu') || components.some((name) => /^(restricted|universe)$/.test(name));
  return !isDebian && /^[a-z]+$/.test(suite) && looksLikeUbuntu;
}

/** Returns how surely an entry is the distribution's; 0 if it is not. */
function rankOf(distribution: Distribution, source: Source, sources: readonly Source[]): number {
  const { url, suite, signedBy, origin, file } = source;
  const archive = distributions[distribution];
  const hasUpdates = sources.some((other) => other.url === url && other.suite === `${suite}-updates`);
  const hasOwnKey = signedBy !== undefined && !signedBy.includes(`${distribution}-archive-`);
  const hasUsualPath = url.endsWith(`/${distribution}`);
  if (origin === archive.origin) return 5;
  // A site may sign its copy itself, which a recipe accepts with `keyring`.
  if (hasOwnKey || origin !== undefined) return hasUpdates && hasUsualPath ? 1 : 0;
  if (signedBy !== undefined || hasUpdates || url.includes(`.${archive.domain}/`)) return 4;
  if (mainFiles.includes(file)) {
    if (hasUsualPath) return 3;
    return debianAliases.includes(suite) ? 0 : 2;
  }
  // A system has its distribution's sources somewhere, so this entry counts if the usual files have none.
  return sources.some((other) => mainFiles.includes(other.file)) || debianAliases.includes(suite) ? 0 : 1;
}
