// Makes the startup snapshot of the node agent with the Node.js of the image: nodejs.org/api/cli.html, --build-snapshot-config.
// Debian builds Node.js without a snapshot of its own, so that every start compiles Node.js's modules first.
import { copyFileSync, existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { sentence } from '../../base/errors.ts';
import { openToAll } from '../../base/owner.ts';
import { run } from '../../base/processes.ts';
import { shellProgram } from '../../base/shell.ts';
import buildSnapshot from '../../helpers/agent-snapshot.sh' with { type: 'text' };
import { removeTree } from '../publish.ts';

export interface AgentProgram {
  /** Path of the script from which the snapshot is made. */
  readonly script: string;
  /** Name of the snapshot, by `snapshotName`. */
  readonly name: string;
}

/** Time that Node.js may take, in milliseconds. It needs two seconds. */
const patience = 60_000;

/**
 * Makes the snapshot in `building`, whose root is complete. Returns the reason if there can be none: nodes then start the plain program. An image without
 * Node.js needs none. Throws the signal's reason.
 */
export async function makeSnapshot(building: string, { script, name }: AgentProgram, signal: AbortSignal): Promise<string | undefined> {
  const root = join(building, 'root');
  if (!existsSync(join(root, 'usr/bin/node'))) return undefined;
  const work = join(building, 'snapshot');
  mkdirSync(work);
  try {
    copyFileSync(script, join(work, 'agent.cjs'));
    // Without a code cache, the snapshot starts on every x86-64 CPU.
    writeFileSync(join(work, 'config.json'), JSON.stringify({ builder: '/tmp/agent.cjs', withoutCodeCache: true }));
    const user = process.geteuid?.() === 0 ? [] : ['--user', '--map-root-user'];
    const apart = [...user, '--mount', '--net', '--ipc', '--uts', '--pid', '--fork', '--kill-child'];
    await run('unshare', [...apart, 'sh', '-c', shellProgram(buildSnapshot), 'farm-snapshot', root, work], {
      signal: AbortSignal.any([signal, AbortSignal.timeout(patience)]),
      killSignal: 'SIGKILL', // unshare(1) takes no other while it waits
    });
    openToAll(join(work, 'snapshot'), building);
    renameSync(join(work, 'snapshot'), join(building, name));
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    return sentence(error);
  } finally {
    removeTree(work);
  }
}
