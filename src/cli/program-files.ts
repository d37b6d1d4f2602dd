// Lists the files of farm itself that every node gets: the agent and its tools.
import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../base/errors.ts';
import { koffiForNodes } from '../base/installed/koffi.ts';
import { mosrunNames } from '../cluster/mosrun-names.ts';
import { fileBody } from '../vfs/base.ts';
import type { OverlayFile } from '../vfs/graft.ts';
import { agentDirectory, nativeDirectory } from './package.ts';

/** Tools in farm-tools.mjs. templates/root/usr/lib/farm/start dispatches on its invocation name. */
const toolNames: readonly string[] = [
  'setpe',
  'showmap',
  'mosctl',
  'mosmon',
  'mps',
  'mtop',
  'migrate',
  'why',
  'idle-nodes',
];

const deputyName = 'farm-deputy';
const criuLibraryName = 'farm-criu.so';

/** Returns false if farm was installed without a C compiler. */
export const hasDeputyProgram = (): boolean => existsSync(join(agentDirectory, deputyName));

export const hasCriuLibrary = (): boolean => existsSync(join(agentDirectory, criuLibraryName));

export function programFiles(): readonly OverlayFile[] {
  const common = { mode: 0o755, uid: 0, gid: 0 };
  const links = (program: string, names: readonly string[]) =>
    names.map((name): OverlayFile => {
      const target = `../lib/farm/${program}`;
      return {
        ...common,
        path: `usr/bin/${name}`,
        body: { kind: 'symlink', target },
        size: target.length,
        origin: program,
      };
    });
  const names = [...links('start', toolNames), ...links('mosrun', mosrunNames)];
  const scripts = ['farm-agent.mjs', 'farm-files.cjs', 'farm-mfs.cjs', 'farm-tools.mjs', 'mosrun'];
  const compiled = [deputyName, criuLibraryName].filter((name) => existsSync(join(agentDirectory, name)));
  const programs = [
    ...[...scripts, ...compiled].map((name) => bundled(agentDirectory, name)),
    bundled(nativeDirectory, koffiForNodes),
  ];
  return [...programs.map((program) => ({ ...common, ...program })), ...names];
}

function bundled(directory: string, name: string): Pick<OverlayFile, 'path' | 'body' | 'size' | 'origin'> {
  const from = join(directory, name);
  // A build that this user may not read is not a missing one.
  const stat = statSync(from, { throwIfNoEntry: false });
  if (stat === undefined)
    throw new FarmError('agent.missing', `the node agent's ${from} is not built`, 'run: npm run build');
  return { path: `usr/lib/farm/${name}`, body: fileBody(from, stat), size: stat.size, origin: from };
}
