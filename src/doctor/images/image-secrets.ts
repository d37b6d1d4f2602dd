// Warns of credentials that an image lets everybody read. Such files can be downloaded without authentication.
import { lstatSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { errorMessage, systemCode, WireError } from '../../base/errors.ts';
import { parseMtree } from '../../image/formats/mtree.ts';
import { closedPaths } from '../../image/root/closed-files.ts';
import type { StoredVersion } from '../../image-store/stored-images.ts';
import type { Finding } from '../finding.ts';

/** Usual places of credentials. With `content`, a file counts only if its text matches. */
const places: readonly { readonly directory: string; readonly name: RegExp; readonly content?: RegExp }[] = [
  { directory: 'etc', name: /^g?shadow-?$/, content: /^[^:\n]*:!*\$/m },
  { directory: 'etc', name: /^krb5\.keytab$/ },
  { directory: 'etc/apt/auth.conf.d', name: /^[\w.-]+\.conf$/ },
  { directory: 'etc/apt/sources.list.d', name: /^[\w.-]+$/, content: /:\/\/[^\s/:]+:[^\s/@]+@/ },
  { directory: 'etc/ssh', name: /^ssh_host_\w+_key$/ },
  { directory: 'etc/ssl/private', name: /^(?!ssl-cert-snakeoil)[\w.-]+$/ },
  { directory: 'root/.ssh', name: /^id_[\w-]+$/ },
  { directory: 'var/lib/dkms', name: /^mok\.key$/ },
];

/** Larger files are reported without being read. */
const maxReadBytes = 16 << 20;

export function imageSecretFindings({ image, version, directory }: StoredVersion): readonly Finding[] {
  const warning = { check: 'image secrets', state: 'warn' } as const;
  try {
    const found = findCredentials(join(directory, 'root'));
    if (found.length === 0) return [];
    const closed = closedPaths(parseMtree(readFileSync(join(directory, 'root.mtree'))));
    const paths = found.filter((path) => !closed.has(path.slice(1)));
    if (paths.length === 0) return [];
    const message = `image ${image}/${version} contains credentials that anyone on the farm's network can download: ${paths.join(' ')}`;
    const hint = 'make the image again with mode 0600 for these files, and delete this version';
    return [{ ...warning, message, hint }];
  } catch (error) {
    if (error instanceof WireError) return []; // the check of the image reports a damaged manifest
    if (systemCode(error) === undefined) throw error;
    const message = `image ${image}/${version} was not checked for credentials: ${errorMessage(error)}`;
    return [{ ...warning, message, hint: 'run farm doctor as root' }];
  }
}

function findCredentials(root: string): readonly string[] {
  return places.flatMap(({ directory, name, content }) => {
    if (lstatSync(join(root, directory), { throwIfNoEntry: false })?.isDirectory() !== true) return [];
    const paths = readdirSync(join(root, directory))
      .filter((each) => name.test(each))
      .map((each) => `/${directory}/${each}`);
    return paths.filter((path) => {
      const stat = lstatSync(join(root, path));
      if (!stat.isFile() || stat.size === 0) return false;
      return (
        content === undefined || stat.size > maxReadBytes || content.test(readFileSync(join(root, path), 'latin1'))
      );
    });
  });
}
