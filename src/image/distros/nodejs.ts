// Provides the Node.js of the runtime: the one that runs farm, with its own loader and libraries, so that it starts in
// any root. A kit or another image passes it on to a server that has none for the PCs.
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { runtimeDirectory } from '../../base/installed/runtime.ts';
import { neededLibraries, readerOf } from '../formats/elf.ts';
import { inheritSearchPath, relocateProgram, withoutSections } from '../formats/elf-relocation.ts';
import { nodeLicence } from './nodejs-licence.ts';
import type { RootView } from './root-view.ts';
import { type RuntimeFiles, readTree } from './runtime.ts';
import { systemLoader } from './traits.ts';

/** The paths in the runtime. Perl and CRIU have another loader, since they come with another glibc. */
const programPath = 'bin/node';
const ownDirectory = 'node';
const loaderPath = `${ownDirectory}/ld.so`;
const versionPath = `${ownDirectory}/version`;

/** The libraries of glibc and GCC. A build that needs others also reads files of its distribution. */
const plainLibrary = /^(?:ld-linux-x86-64|lib(?:c|m|dl|rt|pthread|atomic|gcc_s|stdc\+\+))\.so\.\d$/;

/** The Debian packages of those libraries. */
const libraryPackages = ['libc6', 'libstdc++6'];

/** Returns the version of the Node.js in a root's runtime, such as 26.15.1. */
export function nodeVersionIn(root: RootView): string | undefined {
  return root.text(`${runtimeDirectory}/${versionPath}`)?.trim();
}

export function nodeVersionOf(files: RuntimeFiles): string | undefined {
  return files.get(versionPath)?.toString().trim();
}

/** Returns the Node.js of the kit, else the one that runs farm, else that of one of `images`. Throws `image.nodejs`. */
export function findNode(kit: RootView | undefined, images: Iterable<RootView>): RuntimeFiles {
  const found = (kit && nodeIn(kit)) ?? runningNode();
  if (typeof found !== 'string') return found;
  for (const image of images) {
    const files = nodeIn(image);
    if (files !== undefined) return files;
  }
  const useKit = 'add --kit FILE, with the file that `farm image kit` of this version writes on an x86-64 machine';
  throw new FarmError(
    'image.nodejs',
    `nodes cannot run ${process.execPath}, because ${found}; no kit or image has another Node.js for them`,
    process.arch === 'x64'
      ? `install the Node.js of nodejs.org (farm docs getting-started/installation#what-the-server-needs); or ${useKit}`
      : useKit,
  );
}

function nodeIn(root: RootView): RuntimeFiles | undefined {
  if (nodeVersionIn(root) === undefined) return undefined;
  const read = (path: string): RuntimeFiles => readTree(root, `${runtimeDirectory}/${path}`, path);
  const files = new Map([...read(programPath), ...read(ownDirectory)]);
  return files.has(programPath) && files.has(loaderPath) ? files : undefined;
}

/** A build of Node.js. */
interface NodeBuild {
  readonly arch: string;
  readonly hasTemporal: boolean;
  /** The names of the libraries that its program is linked with. */
  readonly libraries: readonly string[];
}

/** Returns why nodes cannot run a build, or undefined if they can. */
export function nodeObstacle({ arch, hasTemporal, libraries }: NodeBuild): string | undefined {
  if (arch !== 'x64') return `it is for ${arch}`;
  if (!hasTemporal) return 'it was built without Temporal';
  const others = libraries.filter((name) => !plainLibrary.test(name));
  return others.length === 0 ? undefined : `it is a distribution's build, which needs ${others.join(', ')}`;
}

/** Describes the Node.js that runs farm, whose file is `program`. */
export function runningBuild(program: Buffer): NodeBuild {
  return { arch: process.arch, hasTemporal: 'Temporal' in globalThis, libraries: neededLibraries(readerOf(program)) };
}

/** Returns the reason if nodes cannot run it. */
function runningNode(): RuntimeFiles | string {
  // After an update of Node.js, only this link still leads to the program that runs.
  const whole = readFileSync('/proc/self/exe');
  const obstacle = nodeObstacle(runningBuild(whole));
  if (obstacle !== undefined) return obstacle;
  const program = withoutSections(whole);
  if (!relocateProgram(program, `/${runtimeDirectory}/${loaderPath}`, `/${runtimeDirectory}/${ownDirectory}`))
    return 'it has no room for the path of another loader';
  const files = new Map([[programPath, program]]);
  const loaded = loadedLibraries();
  // The loop also visits the files that it adds.
  for (const name of files.values().flatMap((file) => neededLibraries(readerOf(file)))) {
    const path = loaded.find((each) => basename(each) === name);
    if (path === undefined) return `its library ${name} was loaded under another name`;
    const target = name === basename(systemLoader) ? loaderPath : `${ownDirectory}/${name}`;
    if (files.has(target)) continue;
    const library = readFileSync(path);
    inheritSearchPath(library);
    files.set(target, library);
  }
  files.set(versionPath, Buffer.from(`${process.versions.node}\n`));
  files.set(`${ownDirectory}/licenses/nodejs`, Buffer.from(nodeLicence().text));
  for (const name of libraryPackages) {
    const path = join('/usr/share/doc', name, 'copyright');
    if (existsSync(path)) files.set(`${ownDirectory}/licenses/${name}`, readFileSync(path));
  }
  return files;
}

/** Returns the paths by which the loader has opened this process's libraries. */
export function loadedLibraries(): readonly string[] {
  // The report would otherwise look up the host name of each open socket.
  Object.assign(process.report, { excludeNetwork: true });
  return (process.report.getReport() as { readonly sharedObjects: readonly string[] }).sharedObjects;
}
