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
  // universe has most loaders, busybox and nodejs.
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
  const needed = distributions[distribution].components.split(' ');
  return componentLines(distribution, suite, mirror, [...new Set([...needed, ...extraComponents])].join(' '), security);
}

/** Like `sourceLines`, for these components alone. */
export function componentLines(
  distribution: Distribution,
  suite: string,
  mirror: string,
  components: string,
  security: string | undefined,
): readonly string[] {
  const own = distributions[distribution].security;
  const release = `deb ${mirror} ${suite} ${components}`;
  if (unreleased.has(suite)) return [release];
  const fixes = security === 'none' ? [] : [`deb ${security ?? own} ${suite}-security ${components}`];
  return [release, `deb ${mirror} ${suite}-updates ${components}`, ...fixes];
}
