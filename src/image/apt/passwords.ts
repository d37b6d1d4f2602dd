// Collects the passwords of repositories and proxies as the text of one apt_auth.conf(5). In that form they reach the
// apt of a build or of an image, and neither a command line nor the image's sources.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { unescape as percentDecoded } from 'node:querystring';
import { FarmError, unlessError } from '../../base/errors.ts';
import { type AskOptions, askApt } from './ask-apt.ts';
import { proxyVariables } from './proxy.ts';
import { readSources } from './sources.ts';

const loginPattern = /(?<=^\w+:\/\/)([^/:]*):?([^/]*)@/;

/** apt too goes on without such a file. The hint for the status 401 mentions it. */
const unreadable = ['ENOENT', 'EACCES', 'EISDIR', 'ENOTDIR'];

/** Removes `USER:PASSWORD@` from an address. */
export function withoutLogin(url: string): string {
  return url.replace(loginPattern, '');
}

/**
 * Returns the logins that are written in `urls`, and those that the server's apt has for them or for a proxy.
 * `proxyConfig` is the result of `aptProxyConfig`. Throws `FarmError` `image.password`.
 */
export async function aptPasswords(options: AskOptions, proxyConfig: string): Promise<string> {
  const { urls } = options;
  const ofServer = readSources('/')
    .map(({ url }) => url)
    .filter((url) => urls.includes(withoutLogin(url)));
  // apt takes the first entry whose path is a prefix.
  const written = [...new Set([...urls, ...ofServer])]
    .sort((one, other) => withoutLogin(other).length - withoutLogin(one).length)
    .flatMap(entryOf);
  const addresses = [...urls, proxyConfig, ...Object.values(proxyVariables())].join(' ').match(/:\/\/[^\s"]+/g) ?? [];
  const hosts = new Set(addresses.map(hostOf));
  const stored = (await serverEntries(options)).filter((entry) => hosts.has(hostOf(entry.split(/\s+/)[1] ?? '')));
  return [...written, ...stored].map((entry) => `${entry.trim()}\n`).join('');
}

function hostOf(address: string): string {
  return address.replace(/^\w*:\/\/([^/]*@)?/, '').replace(/(:\d+)?(\/.*)?$/, '');
}

function entryOf(url: string): string[] {
  const [login, user = '', password = ''] = (loginPattern.exec(url) ?? []).map((part) => percentDecoded(part));
  if (login === undefined) return [];
  const address = withoutLogin(url);
  if (/\s/.test(login))
    throw new FarmError(
      'image.password',
      `the user or password of ${address} has a space, which apt can keep only in the image's sources`,
      'use a password without spaces',
    );
  const fields = Object.entries({ machine: `${address.replace(/\/+$/, '')}/`, login: user, password });
  return [fields.flatMap((field) => (field[1] === '' ? [] : field)).join(' ')];
}

/** Returns the entries of the server's auth.conf and auth.conf.d, in apt's order. */
async function serverEntries(options: AskOptions): Promise<readonly string[]> {
  const answer = await askApt(
    'apt-config',
    ['shell', 'F', 'Dir::Etc::netrc/f', 'D', 'Dir::Etc::netrcparts/d'],
    options,
  );
  const [file, parts] = ['F', 'D'].map((name) => new RegExp(`^${name}='(.*)'$`, 'm').exec(answer)?.[1]);
  if (file === undefined || parts === undefined) return [];
  const names = (unlessError(unreadable, () => readdirSync(parts)) ?? [])
    .filter((name) => name.endsWith('.conf'))
    .sort();
  return [file, ...names.map((name) => join(parts, name))].flatMap((path) => {
    const text = unlessError(unreadable, () => readFileSync(path, 'utf8')) ?? '';
    return text.split(/(?<=^|\s)(?=machine\s)/).filter((entry) => /^machine\s/.test(entry));
  });
}
