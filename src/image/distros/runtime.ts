// Collects Perl and CRIU with their own loader and libraries, so that they run in any root, and adds the runtime to a
// root. They come from a Debian root, or from the runtime of another image or of a kit. nodejs.ts provides Node.js.
import { basename } from 'node:path/posix';
import { runtimeDirectory } from '../../base/installed/runtime.ts';
import { neededLibraries, readerOf } from '../formats/elf.ts';
import { inheritSearchPath, relocateProgram, replacePath, stringsWithPrefix } from '../formats/elf-relocation.ts';
import type { RootWriter } from '../root/root-writer.ts';
import type { RootView } from './root-view.ts';
import { architectureOf, canRun, hasInRuntime, type RuntimeProgram, systemLoader } from './traits.ts';

export const allPrograms: readonly RuntimeProgram[] = ['perl', 'criu'];

/** Contents by their paths in the runtime's directory. */
export type RuntimeFiles = ReadonlyMap<string, Buffer>;

export interface Runtime {
  readonly programs: readonly RuntimeProgram[];
  readonly files: RuntimeFiles;
}

const loaderName = 'ld.so';
const debianLibraries = 'usr/lib/x86_64-linux-gnu';
const debianPaths = { perl: 'usr/bin/perl', criu: 'usr/sbin/criu' } as const;

/** This entry of @INC precedes those in which another Perl may have its modules. */
const perlModulesPrefix = `/usr/local/lib/${basename(debianLibraries)}/perl/`;

/**
 * Perl looks users up, and so loads the root's NSS modules. They must not pull in parts of the root's glibc. nss-systemd
 * is here because a root may be newer than this glibc.
 */
const nssLibraries = [
  'libanl.so.1',
  'libdl.so.2',
  'libm.so.6',
  'libnsl.so.1',
  'libpthread.so.0',
  'libresolv.so.2',
  'librt.so.1',
  'libutil.so.1',
  'libnss_compat.so.2',
  'libnss_systemd.so.2',
];

/** Returns as many of the wanted programs as one source has, since they share its glibc. Earlier sources win. */
export function collectRuntime(sources: Iterable<RootView>, wanted: readonly RuntimeProgram[]): Runtime {
  let best: Runtime = { programs: [], files: new Map() };
  if (wanted.length === 0) return best;
  for (const source of sources) {
    const isRuntime = source.has(`${runtimeDirectory}/${loaderName}`);
    const found = (isRuntime ? fromRuntime : fromDebian)(source, wanted);
    if (found.programs.length > best.programs.length) best = found;
    if (best.programs.length === wanted.length) break;
  }
  return best;
}

function fromRuntime(source: RootView, wanted: readonly RuntimeProgram[]): Runtime {
  const own = (path: string): string => `${runtimeDirectory}/${path}`;
  const read = (path: string): RuntimeFiles => readTree(source, own(path), path);
  const parts = wanted.map((program) => {
    if (!hasInRuntime(source, program)) return undefined;
    return withLibraries(source, own('lib'), program, new Map([...read(`bin/${program}`), ...read(program)]));
  });
  return joined(wanted, parts, () => new Map([...read(loaderName), ...read('licenses')]));
}

function fromDebian(source: RootView, wanted: readonly RuntimeProgram[]): Runtime {
  const isDebian = architectureOf(source) === 'x86-64' && source.has(`${debianLibraries}/libc.so.6`);
  const parts = wanted.map((program) => (isDebian && canRun(source, program) ? relocated(source, program) : undefined));
  return joined(wanted, parts, (paths) => {
    const names = paths.filter((path) => /^(bin|lib)\//.test(path)).map((path) => basename(path));
    return new Map([...readTree(source, systemLoader, loaderName), ...licences(source, names)]);
  });
}

/** `parts` has the files of each wanted program that was found. `common` returns those that all of them need. */
function joined(
  wanted: readonly RuntimeProgram[],
  parts: readonly (RuntimeFiles | undefined)[],
  common: (paths: readonly string[]) => RuntimeFiles,
): Runtime {
  const programs = wanted.filter((_, index) => parts[index] !== undefined);
  const files = new Map(parts.flatMap((part) => [...(part ?? [])]));
  return { programs, files: programs.length === 0 ? files : new Map([...files, ...common([...files.keys()])]) };
}

/** Returns undefined if the program is not laid out as Debian's. */
function relocated(source: RootView, program: RuntimeProgram): RuntimeFiles | undefined {
  const inRuntime = (path: string): string => `/${runtimeDirectory}/${path}`;
  const binary = source.read(debianPaths[program]);
  if (binary === undefined || !relocateProgram(binary, inRuntime(loaderName), inRuntime('lib'))) return undefined;
  const own = new Map([[`bin/${program}`, binary]]);
  if (program === 'perl') {
    const [modules = ''] = stringsWithPrefix(binary, perlModulesPrefix);
    if (!replacePath(binary, modules, inRuntime(program))) return undefined;
    for (const [path, content] of readTree(source, `${debianLibraries}/perl-base`, program)) own.set(path, content);
  }
  return withLibraries(source, debianLibraries, program, own);
}

/** Adds the libraries from `directory` that these files need. Returns undefined if one is missing. */
function withLibraries(
  source: RootView,
  directory: string,
  program: RuntimeProgram,
  files: Map<string, Buffer>,
): Map<string, Buffer> | undefined {
  const add = (name: string): boolean => {
    if (name === basename(systemLoader) || files.has(`lib/${name}`)) return true;
    const library = source.read(`${directory}/${name}`);
    if (library === undefined) return false;
    inheritSearchPath(library);
    files.set(`lib/${name}`, library);
    return true;
  };
  if (program === 'perl') nssLibraries.forEach(add);
  // The loop also visits the files that it adds.
  for (const file of files.values()) if (!neededLibraries(readerOf(file)).every(add)) return undefined;
  return files;
}

/** Reads a file, or those below a directory, and names them as if it were `as`. */
export function readTree(source: RootView, path: string, as: string): RuntimeFiles {
  const content = source.read(path);
  if (content !== undefined) return new Map([[as, content]]);
  const below = source.names(path).filter((name) => source.linkTarget(path, name) === undefined);
  return new Map(below.flatMap((name) => [...readTree(source, `${path}/${name}`, `${as}/${name}`)]));
}

/** Returns the licences of the packages that have programs or libraries of these names. */
function licences(source: RootView, names: readonly string[]): RuntimeFiles {
  const isCopied = (path: string): boolean => /(bin|-gnu)\/[^/]+$/.test(path) && names.includes(basename(path));
  const packages = source
    .glob('var/lib/dpkg/info/*.list')
    .filter((list) => source.text(list)?.split('\n').some(isCopied))
    .map((list) => basename(list).replace(/(:\w+)?\.list$/, ''));
  return new Map(
    packages.flatMap((name) => [...readTree(source, `usr/share/doc/${name}/copyright`, `licenses/${name}`)]),
  );
}

export function modeInRuntime(path: string): number {
  return basename(path) === loaderName || path.startsWith('bin/') ? 0o755 : 0o644;
}

/** Replaces files of the same names. They get a fixed time, so that the same inputs give the same image. */
export async function addRuntime(root: RootWriter, files: RuntimeFiles): Promise<void> {
  const mtime = { seconds: 0, nanoseconds: 0 };
  for (const [name, content] of [...files].sort(([one], [other]) => (one < other ? -1 : 1))) {
    const path = `${runtimeDirectory}/${name}`;
    root.remove(path);
    root.addParents(path, mtime);
    await root.addFile(path, { mode: modeInRuntime(name), uid: 0, gid: 0, mtime }, [content]);
  }
}
