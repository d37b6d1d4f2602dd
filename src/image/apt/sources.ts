// Reads the binary repositories of a system's apt, in both formats of sources.list(5), and the lists of
// apt-transport-mirror(1).
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, join } from 'node:path';
import { unlessError } from '../../base/errors.ts';

/** A source entry: one suite of one repository. */
export interface Source {
  /** Name of the file that has the entry, without its directory. */
  readonly file: string;
  /** Without a final slash. A local list of mirrors is replaced by its first HTTP or HTTPS mirror. */
  readonly url: string;
  readonly suite: string;
  readonly components: readonly string[];
  /** Files, fingerprints or a key. */
  readonly signedBy: string | undefined;
  /** The field Origin of its Release file; undefined if apt has not downloaded that, and empty if it has none. */
  readonly origin: string | undefined;
}

interface Entry {
  readonly uris: readonly string[];
  readonly suites: readonly string[];
  readonly components: readonly string[];
  readonly signedBy: string | undefined;
  /** Empty for all. */
  readonly architectures: readonly string[];
}

const unreadable = ['ENOENT', 'EACCES', 'ELOOP', 'ENOTDIR', 'ENAMETOOLONG'];

/** A Release file has some hundred kilobytes. */
const maxFileBytes = 8 << 20;

/** Returns the enabled sources of amd64 packages of the system in `root`, in apt's order. */
export function readSources(root: string): Source[] {
  const parts = join(root, 'etc/apt/sources.list.d');
  const names = (unlessError(unreadable, () => readdirSync(parts)) ?? []).filter((name) =>
    /^[\w.:-]+\.(list|sources)$/.test(name),
  );
  return [join(root, 'etc/apt/sources.list'), ...names.sort().map((name) => join(parts, name))].flatMap((path) => {
    const text = readText(path) ?? '';
    const entries = path.endsWith('.sources') ? parseDeb822(text) : parseOneLine(text);
    return entries
      .filter(({ architectures }) => architectures.length === 0 || architectures.includes('amd64'))
      .flatMap((entry) => sourcesOf(entry, basename(path), root));
  });
}

function sourcesOf({ uris, suites, components, signedBy }: Entry, file: string, root: string): Source[] {
  return uris.flatMap((uri) => {
    const url = (listedMirror(uri, root) ?? uri).replace(/\/+$/, '');
    return suites.map((suite) => ({ file, url, suite, components, signedBy, origin: originOf(uri, suite, root) }));
  });
}

/** Returns undefined for a file that cannot be read. An imported root may have a link to anything in its place. */
function readText(path: string): string | undefined {
  return unlessError(unreadable, () => {
    const stats = statSync(path);
    return stats.isFile() && stats.size <= maxFileBytes ? readFileSync(path, 'utf8') : undefined;
  });
}

function words(text = ''): string[] {
  return text.match(/\S+/g) ?? [];
}

function parseOneLine(text: string): Entry[] {
  return text.split('\n').flatMap((line) => {
    // The address of a CD has its label in brackets, with spaces.
    const match = /^\s*deb\s+(?:\[([^\]]*)\]\s*)?(cdrom:\[[^\]]*\]\S*|\S+)\s+(.*)/.exec(line.replace(/#.*/, ''));
    if (match === null) return [];
    const [, options, uri = '', rest] = match;
    const option = (name: string): string | undefined =>
      words(options)
        .find((word) => word.startsWith(`${name}=`))
        ?.slice(name.length + 1);
    return {
      uris: [uri.replaceAll('"', '')],
      suites: words(rest).slice(0, 1),
      components: words(rest).slice(1),
      signedBy: option('signed-by'),
      architectures: option('arch')?.split(',') ?? [],
    };
  });
}

function parseDeb822(text: string): Entry[] {
  const paragraphs = text
    .replaceAll('\r', '')
    .replace(/^#.*\n?/gm, '')
    .split(/\n{2,}/);
  return paragraphs.flatMap((paragraph) => {
    const unfolded = paragraph.replace(/\n[ \t]/g, ' ');
    const field = (name: string): string | undefined => new RegExp(`^${name}:(.*)`, 'im').exec(unfolded)?.[1]?.trim();
    const isDisabled = /^(no|false|off|without|disable|0)$/i.test(field('Enabled') ?? '');
    if (isDisabled || !words(field('Types')).includes('deb')) return [];
    return {
      uris: words(field('URIs')),
      suites: words(field('Suites')),
      components: words(field('Components')),
      signedBy: field('Signed-By'),
      architectures: words(field('Architectures')),
    };
  });
}

/** apt tries the lowest priority first, and mirrors without one last. A mirror with other tags has only some files. */
function listedMirror(uri: string, root: string): string | undefined {
  const [, path] = /^mirror\+(?:file|copy):(\/.*)/.exec(uri) ?? [];
  if (path === undefined) return undefined;
  const mirrors = (readText(join(root, path)) ?? '').split('\n').flatMap((line) => {
    const [url = '', ...tags] = words(line);
    const architectures = tags.filter((tag) => tag.startsWith('arch:'));
    const isPartial =
      tags.some((tag) => tag.startsWith('type:')) || (architectures.length > 0 && !tags.includes('arch:amd64'));
    const priority = Number(/\bpriority:(\d+)/.exec(line)?.[1] ?? Number.MAX_SAFE_INTEGER);
    return /^https?:\/\//.test(url) && !isPartial ? { url, priority } : [];
  });
  return mirrors.sort((one, other) => one.priority - other.priority)[0]?.url;
}

/** apt names a downloaded file by its address, without scheme and user (URItoFileName in apt-pkg/contrib/strutl.cc). */
function originOf(uri: string, suite: string, root: string): string | undefined {
  const name = `${uri.replace(/^[^:]*:(\/\/([^/]*@)?)?/, '').replace(/\/$/, '')}/dists/${suite}/`
    .replace(/[\\|{}[\]<>"^~_=!@#$%&*]/g, (character) => `%${character.charCodeAt(0).toString(16)}`)
    .replaceAll('/', '_');
  const prefix = join(root, 'var/lib/apt/lists', name);
  const release = readText(`${prefix}InRelease`) ?? readText(`${prefix}Release`);
  return release && (/^Origin: *(.*)/m.exec(release)?.[1]?.trim() ?? '');
}
