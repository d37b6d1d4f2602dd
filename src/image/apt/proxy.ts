// Passes the proxy settings of the server's apt (apt-transport-http(1)) to the apt of a build or of an image, which
// does not read the server's configuration. They are copied as they are, so apt applies its own precedence: a host's
// entry, a detected proxy, the general entry, and then the environment.
import { type AskOptions, askApt } from './ask-apt.ts';

const proxyKey = /^(?:Binary::apt(?:-get)?::)?Acquire::https?::Proxy(?:::.+)?$/i;

/** Returns lines for apt.conf(5), which may contain a password. The text is empty if apt has no proxy. */
export async function aptProxyConfig(options: AskOptions): Promise<string> {
  const dump = await askApt('apt-config', ['dump', '--no-empty', '--format', '%f %v%n'], options);
  const all = [...dump.matchAll(/^(\S+) (.*)$/gm)].map(([, key = '', value = '']) => [key, value] as const);
  const keys = all.map(([key]) => key.toLowerCase());
  const settings = [...(await detectProxies(keys, options)), ...all.filter(([key]) => proxyKey.test(key))];
  return settings.map(([key, value]) => `${key} "${value.replaceAll('"', '%22')}";\n`).join('');
}

/**
 * The program of Proxy-Auto-Detect does not exist inside an image, so it is asked in advance. Its answer for the first
 * repository also serves hosts that are not known yet, such as the target of a redirect. `keys` are those that are
 * set, in lower case.
 */
async function detectProxies(keys: readonly string[], options: AskOptions): Promise<[string, string][]> {
  const settings = new Map<string, string>();
  const urls = options.urls.filter((url) => URL.canParse(url)).map((url) => new URL(url));
  for (const { protocol, hostname, origin, pathname } of new Map(urls.map((url) => [url.origin, url])).values()) {
    const scheme = protocol.slice(0, -1);
    const key = `acquire::${scheme}::proxy`;
    const hostKey = `${key}::${hostname.replace(/^\[|\]$/g, '')}`;
    const hasDetector = keys.includes(`${key}-auto-detect`) || keys.includes(`${key}autodetect`);
    if (!hasDetector || keys.includes(hostKey)) continue;
    const answer = await askApt('/usr/lib/apt/apt-helper', ['auto-detect-proxy', `${origin}${pathname}`], options);
    const [, proxy] = /^Using proxy '(.+)' for URL /m.exec(answer) ?? [];
    if (proxy === undefined) continue;
    if (!settings.has(key) && proxy !== 'DIRECT') settings.set(key, proxy);
    settings.set(hostKey, proxy);
  }
  return [...settings];
}

/** Returns those variables of this process's environment by which apt chooses a proxy. */
export function proxyVariables(): NodeJS.ProcessEnv {
  const names = ['http_proxy', 'https_proxy', 'no_proxy'];
  return Object.fromEntries(Object.entries(process.env).filter(([name]) => names.includes(name)));
}
