// Makes Debian packages of a few bytes.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

export interface TinyPackage {
  readonly name: string;
  readonly version?: string;
  readonly architecture?: string;
  /** Further lines of its control file. */
  readonly fields?: string;
  /** Texts by path, also those in DEBIAN/. */
  readonly files?: Readonly<Record<string, string>>;
}

/** Writes the package into `directory`. Its file opt/NAME_ARCHITECTURE has its version, unless `files` replaces it. */
export function makePackage(directory: string, tiny: TinyPackage): { readonly path: string; readonly control: string } {
  const { name, version = '1.0', architecture = 'amd64', fields, files } = tiny;
  const lines = [`Package: ${name}`, `Version: ${version}`, `Architecture: ${architecture}`, fields ?? []].flat();
  const control = `${lines.join('\n')}\nMaintainer: V <v@example.org>\nDescription: a test\n`;
  const root = join(mkdtempSync(join(directory, 'package-')), 'root');
  const all = { 'DEBIAN/control': control, [`opt/${name}_${architecture}`]: version, ...files };
  for (const [path, text] of Object.entries(all)) {
    mkdirSync(dirname(join(root, path)), { recursive: true, mode: 0o755 });
    writeFileSync(join(root, path), text, { mode: text.startsWith('#!') ? 0o755 : 0o644 });
  }
  const path = join(directory, `${name}_${version}_${architecture}.deb`);
  execFileSync('dpkg-deb', ['--root-owner-group', '-Zgzip', '--build', root, path]);
  return { path, control };
}
