// Imports a root once, and shows its table with different overlays of the farm.

import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { importTable } from '../../src/cli/images/image-import.ts';
import * as features from '../../src/features/index.ts';
import { type ImportedImage, importImage } from '../../src/image/build/import.ts';
import { rootSource } from '../../src/image/root/root-source.ts';
import { makeImage } from './made-image.ts';
import { openUnlessStated } from './open-farm.ts';

/** Writes files below a directory. They are private, as sssd.conf must be, if their names end in `sssd.conf`. */
export function writeFiles(top: string, files: Readonly<Record<string, string>>): void {
  for (const [path, text] of Object.entries(files)) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), text, { mode: path.endsWith('sssd.conf') ? 0o600 : 0o644 });
  }
}

export interface ImportedRoot {
  readonly directory: string;
  readonly image: ImportedImage;
  /** Returns `WORKS: DETAIL` for each subject. */
  rows(overlay?: Readonly<Record<string, string>>, settings?: string): Promise<Record<string, string>>;
}

export async function importRoot(root: string): Promise<ImportedRoot> {
  const directory = mkdtempSync(join(tmpdir(), 'farm-table-'));
  const donor = join(
    directory,
    'images/donor',
    await makeImage(join(directory, 'images'), { name: 'donor', files: {} }),
  );
  const signal = new AbortController().signal;
  const image = await importImage({
    imageDirectory: join(directory, 'images/own'),
    name: 'own',
    source: rootSource(root),
    kernel: undefined,
    busybox: '/bin/busybox',
    loaders: { directory: donor, manifest: JSON.parse(readFileSync(join(donor, 'manifest.json'), 'utf8')) },
    signingKey: undefined,
    onProgress: () => {},
    signal,
  });
  const rows: ImportedRoot['rows'] = async (overlay = {}, settings = '') => {
    rmSync(join(directory, 'overlays'), { recursive: true, force: true });
    writeFiles(join(directory, 'overlays/root'), overlay);
    const text = `name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${settings}\n`;
    writeFiles(directory, { 'farm.yaml': openUnlessStated(text) });
    const { facts, version } = image;
    const table = await importTable({
      directory,
      facts,
      version,
      features: Object.values(features),
      onSubject: () => {},
      signal,
    });
    return Object.fromEntries(table.map(({ subject, works, detail }) => [subject, `${works}: ${detail}`]));
  };
  return { directory, image, rows };
}

/** A stack that keeps pam_unix for the users of /etc/passwd, as authselect's profile `sssd` does. */
export const pamForDirectories = `auth required pam_env.so
auth [default=1 ignore=ignore success=ok] pam_usertype.so isregular
auth [default=1 ignore=ignore success=ok] pam_localuser.so
auth sufficient pam_unix.so nullok
auth required pam_deny.so
account required pam_unix.so
password required pam_unix.so
session required pam_unix.so
`;
