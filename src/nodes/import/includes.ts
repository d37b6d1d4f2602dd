// Resolves includes in dhcpd, dnsmasq and Kea configurations.

import { existsSync, readdirSync, realpathSync, statSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { errorMessage, systemCode } from '../../base/errors.ts';
import { withPlainSpaces } from '../../base/files/plain-spacing.ts';
import { readInput } from '../../base/files/read-input.ts';
import { invalid, type MachineList } from './imported.ts';
import { nodeListText } from './list-text.ts';
import type { Decoding } from './unknown-encoding.ts';

/** A statement that includes other files. */
export interface Include {
  readonly path: string;
  /** File and line of the statement. */
  readonly place: string;
  /** Filters the files if `path` is a directory. */
  readonly takes?: (name: string) => boolean;
  /** Skip files already read, as dnsmasq does. */
  readonly once?: boolean;
  /** True for a file that the list does not name, and that need not exist. */
  readonly isOptional?: boolean;
}

/** Calls `read` for each included file. Unreadable files are only noted: they may hold just keys or options. */
export type ReadIncluded = (list: MachineList, include: Include, read: (text: string, source: string) => void) => void;

/** The most included files, whose number could otherwise grow exponentially. */
const maxFiles = 100_000;

/** Skips includes, since a list on stdin may come from another machine. */
export const noIncludes: ReadIncluded = (list, { path, place, isOptional }) => {
  if (!isOptional) list.ignored.push(`${place}: the included ${path}; import that too`);
};

/** Returns the reader for the includes of the list in `file`, which are decoded like it. */
export function includesOf(file: string, decoding: Decoding): ReadIncluded {
  const open = new Set([resolve(file)]);
  const seen = new Set(open);
  let count = 0;
  return (list, { path, place, takes = () => true, once = false, isOptional = false }, read) => {
    if (isOptional && !existsSync(resolve(dirname(file), path))) return;
    const attempt = (name: string, step: () => void): void => {
      try {
        step();
      } catch (error) {
        if (systemCode(error)?.startsWith('E') !== true) throw error;
        const why = systemCode(error) === 'ENOENT' ? 'it is not there' : errorMessage(error);
        list.ignored.push(
          `${place}: the included ${name} (${why}); if it has machines, copy it beside the list, or import that too`,
        );
      }
    };
    const readFile = (name: string): void => {
      if (!statSync(name).isFile()) return;
      const real = realpathSync(name);
      if (once && seen.has(real)) return;
      if (open.has(real)) throw invalid(place, `${name} includes itself`);
      if (++count > maxFiles) throw invalid(place, `more than ${maxFiles} files are included`);
      const text = withPlainSpaces(nodeListText(readInput(name, 'data'), name, decoding));
      open.add(real);
      seen.add(real);
      read(text, name);
      open.delete(real);
    };
    attempt(path, () => {
      const found = locateInclude(path, dirname(file), open);
      const names = statSync(found).isDirectory() ? readdirSync(found).filter(takes).sort() : [''];
      list.notes.push(`${place}: reading ${found} too`);
      for (const name of names) attempt(join(found, name), () => readFile(join(found, name)));
    });
  };
}

/**
 * Falls back to the longest path suffix found next to the list, as configurations are often copied from another server.
 */
function locateInclude(path: string, directory: string, open: ReadonlySet<string>): string {
  const parts = path.split('/').filter((part) => part !== '');
  const own = resolve(directory, path);
  const candidates = parts
    .map((_part, index) => resolve(directory, ...parts.slice(index)))
    .filter((each) => !open.has(each));
  return [own, ...candidates].find((each) => statSync(each, { throwIfNoEntry: false }) !== undefined) ?? own;
}
