// Selects the package mirror: the recipe's, else the host's (sources.list(5)), else the official one.

interface Archive {
  readonly mirror: string;
  readonly security: string;
  readonly components: string;
  /** Matches the URL suffix of a full mirror. */
  readonly directory: RegExp;
  /** Default kernel package. */
  readonly kernel: string;
  /** Archive keyring and its package, needed when the host runs another distribution. */
  readonly keyring: string;
  readonly keyringPackage: string;
}

export const distributions = {
  debian: {
    mirror: 'http://deb.debian.org/debian',
    security: 'http://deb.debian.org/debian-security',
    components: 'main',
    directory: /\/debian\/?$/,
    kernel: 'linux-image-amd64',
    keyring: '/usr/share/keyrings/debian-archive-keyring.gpg',
    keyringPackage: 'debian-archive-keyring',
  },
  // universe has most loaders, busybox and nodejs.
  ubuntu: {
    mirror: 'http://archive.ubuntu.com/ubuntu',
    security: 'http://security.ubuntu.com/ubuntu',
    components: 'main universe',
    directory: /\/ubuntu\/?$/,
    kernel: 'linux-image-generic',
    keyring: '/usr/share/keyrings/ubuntu-archive-keyring.gpg',
    keyringPackage: 'ubuntu-keyring',
  },
} as const satisfies Record<string, Archive>;

export type Distribution = keyof typeof distributions;

/** Rolling suites, which have no separate updates or security archive. */
const unreleased: ReadonlySet<string> = new Set(['sid', 'unstable']);

/**
 * Returns apt sources for the release, updates and security fixes. `security` is a URL, `none`, or undefined for the
 * default.
 */
export function sourceLines(
  distribution: Distribution,
  suite: string,
  mirror: string,
  extraComponents: readonly string[],
  security: string | undefined,
): readonly string[] {
  const { security: own, components: needed } = distributions[distribution];
  const components = [...new Set([...needed.split(' '), ...extraComponents])].join(' ');
  const release = `deb ${mirror} ${suite} ${components}`;
  if (unreleased.has(suite)) return [release];
  const fixes = security === 'none' ? [] : [`deb ${security ?? own} ${suite}-security ${components}`];
  return [release, `deb ${mirror} ${suite}-updates ${components}`, ...fixes];
}

/**
 * Finds a full mirror of the distribution (e.g. ending in `/debian`, not a snapshot) in the contents of the host's apt
 * sources. Falls back to the official one.
 */
export function hostMirror(distribution: Distribution, sources: readonly string[]): string {
  const { directory, security, mirror: own } = distributions[distribution];
  for (const text of sources) {
    for (const line of text.split('\n')) {
      if (/^\s*#/.test(line) || !/^\s*(URIs:|deb\s)/.test(line)) continue;
      const addresses = line.match(/https?:\/\/[^\s]+/g) ?? [];
      const mirror = addresses.find(
        (address) =>
          directory.test(address) && !/^https?:\/\/snapshot\./.test(address) && !address.startsWith(security),
      );
      if (mirror !== undefined) return mirror.replace(/\/$/, '');
    }
  }
  return own;
}
