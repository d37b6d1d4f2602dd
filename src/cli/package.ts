// Locates farm's installed files: templates, recipes and the node agent. Loaded by `farm --version`.
import { existsSync, readdirSync, readFileSync, realpathSync } from 'node:fs';
import { delimiter, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { FarmError, WireError } from '../base/errors.ts';
import { isObject, malformed, readJson } from '../base/json/read.ts';

/** The package root, whether running from dist/cli/ or src/cli/. */
const packageRoot = fileURLToPath(new URL('../..', import.meta.url));

const featuresDirectory = join(packageRoot, 'src', 'features');

/** A feature's `templates/` has paths as on the node, like `templates/root`. One that is missing counts as empty. */
export const builtinOverlays: readonly string[] = [
  join(packageRoot, 'templates', 'root'),
  ...readdirSync(featuresDirectory, { withFileTypes: true }).flatMap((entry) =>
    entry.isDirectory() ? join(featuresDirectory, entry.name, 'templates') : [],
  ),
];
export const commandPath: string = join(packageRoot, 'bin', 'farm');
export const agentDirectory: string = join(packageRoot, 'dist', 'agent');
export const nativeDirectory: string = join(packageRoot, 'dist', 'native');
export const pageDirectory: string = join(packageRoot, 'dist', 'page', 'files');
/** The manual as a site, which `npm run manual` builds. */
export const siteDirectory: string = join(packageRoot, 'manual');
export const outlinesFile: string = join(packageRoot, 'dist', 'cli', 'outlines.json');
export const reportWordsFile: string = join(packageRoot, 'dist', 'cli', 'report-words.json');

/** Returns the manual's directory. The Debian package has farm in /usr/share/farm, and that in /usr/share/doc/farm. */
export function manualDirectory(): string {
  const own = join(packageRoot, 'docs');
  return existsSync(own) ? own : join(packageRoot, '..', 'doc', 'farm');
}

/** Returns how to call this program from the working directory: `farm` if it is installed, or its path. */
export function commandName(): string {
  const installed = (process.env['PATH'] ?? '').split(delimiter).some((directory) => {
    const candidate = join(directory, 'farm');
    return existsSync(candidate) && realpathSync(candidate) === realpathSync(commandPath);
  });
  return installed ? 'farm' : relative(process.cwd(), commandPath);
}

/**
 * Returns how a unit runs this program. The Debian packages give the command an interpreter that chooses a Node.js at
 * each start, so that the unit outlasts a change of that.
 */
export function farmCommandLine(): readonly string[] {
  const [, interpreter = lastingNodePath()] = /^#!(\S+)\n/.exec(readFileSync(commandPath, 'utf8')) ?? [];
  return [interpreter, realpathSync(commandPath)];
}

/**
 * Returns the first of `paths` that leads to the running Node.js, or else its own path. That often has the version in
 * it, as in /opt/node-v26.1.0, and so ends with the next update.
 */
export function lastingNodePath(paths: readonly string[] = ['/usr/local/bin/node', '/usr/bin/node']): string {
  return paths.find((path) => existsSync(path) && realpathSync(path) === process.execPath) ?? process.execPath;
}

/** Reads the template of the iPXE script. */
export function scriptTemplate(): { readonly text: string; readonly origin: string } {
  const origin = join(packageRoot, 'templates', 'boot', 'node.ipxe.hbs');
  return { origin, text: readFileSync(origin, 'utf8') };
}

export function version(): string {
  return readProgramFile(join(packageRoot, 'package.json'), (value) => {
    if (isObject(value) && typeof value['version'] === 'string') return value['version'];
    throw malformed('version', 'not a string');
  });
}

/** Reads a JSON file that belongs to the program. Throws `FarmError` `program.damaged`. */
export function readProgramFile<Value>(path: string, read: (value: unknown) => Value): Value {
  try {
    return readJson(readFileSync(path, 'utf8'), read);
  } catch (error) {
    if (!(error instanceof WireError)) throw error;
    throw new FarmError(
      'program.damaged',
      `${path} is damaged (${error.message})`,
      'this file is a part of farm: install farm again',
      error,
    );
  }
}
