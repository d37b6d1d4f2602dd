// Describes the distributions' package archives, and writes an image's apt sources (sources.list(5)).

interface Archive {
  readonly mirror: string;
  readonly security: string;
  readonly components: string;
  /** The field Origin of its Release files. */
  readonly origin: string;
  /** The domain of its official mirrors. */
  readonly domain: string;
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
    origin: 'Debian',
    domain: 'debian.org',
    kernel: 'linux-image-amd64',
    keyring: '/usr/share/keyrings/debian-archive-keyring.gpg',
    keyringPackage: 'debian-archive-keyring',
  },
  // universe has most loaders, and busybox.
  ubuntu: {
    mirror: 'http://archive.ubuntu.com/ubuntu',
    security: 'http://security.ubuntu.com/ubuntu',
    components: 'main universe',
    origin: 'Ubuntu',
    domain: 'ubuntu.com',
    kernel: 'linux-image-generic',
    keyring: '/usr/share/keyrings/ubuntu-archive-keyring.gpg',
    keyringPackage: 'ubuntu-keyring',
  },
} as const satisfies Record<string, Archive>;

export type Distribution = keyof typeof distributions;

/** Rolling suites, which have no separate updates or security archive. */
const unreleased: ReadonlySet<string> = new Set(['sid', 'unstable']);

/** The keys of a recipe that decide where the distribution's packages come from. */
export interface Sources {
  readonly distribution: Distribution;
  /** The release's code name, e.g. `trixie`. */
  readonly suite: string;
  /** Additional archive components. */
  readonly components?: readonly string[];
  /** URL of the archive that has SUITE-updates, or `none`. The default is the mirror. */
  readonly updates?: string | undefined;
  /** URL of the security archive, or `none`. The default is the distribution's own. */
  readonly security?: string | undefined;
  /** True if apt takes a Release file after its Valid-Until. Its signature is checked either way. */
  readonly acceptsExpired?: boolean;
}

/** Returns the URL and suite of the release, its updates and its security fixes, as far as the image uses them. */
export function archivesOf(
  { distribution, suite, updates, security }: Sources,
  mirror: string,
): readonly { readonly url: string; readonly suite: string }[] {
  const release = { url: mirror, suite };
  if (unreleased.has(suite)) return [release];
  return [
    release,
    { url: updates ?? mirror, suite: `${suite}-updates` },
    { url: security ?? distributions[distribution].security, suite: `${suite}-security` },
  ].filter(({ url }) => url !== 'none');
}

/** Returns the lines of sources.list for `archivesOf`. */
export function sourceLines(sources: Sources, mirror: string): readonly string[] {
  const needed = distributions[sources.distribution].components.split(' ');
  return componentLines(sources, mirror, [...new Set([...needed, ...(sources.components ?? [])])].join(' '));
}

/** Like `sourceLines`, for these components alone. */
export function componentLines(sources: Sources, mirror: string, components: string): readonly string[] {
  const type = sources.acceptsExpired === true ? 'deb [check-valid-until=no]' : 'deb';
  return archivesOf(sources, mirror).map(({ url, suite }) => `${type} ${url} ${suite} ${components}`);
}
