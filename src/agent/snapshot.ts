// Entry point for the startup snapshot of the agent and tools (--build-snapshot-config, nodejs.org/api/cli.html). At
// run time, the first argument selects the program.
import { renameSync } from 'node:fs';
import { basename } from 'node:path';
import { startupSnapshot } from 'node:v8';
import { unlessError } from '../base/errors.ts';
import { runAgentProgram } from './program.ts';
import { runTool } from './tools/program.ts';

/** Markers for templates/root/usr/lib/farm/start: the snapshot is being tried, or has worked. */
const triedMarker = '/run/farm/snapshot-tried';
const worksMarker = '/run/farm/snapshot-works';

startupSnapshot.setDeserializeMainFunction(() => {
  if (basename(process.argv[1] ?? '') === 'farm-agent.mjs') runAgentProgram(markSnapshotWorking);
  else void runTool();
});

/** Lets tools and later agents start from the snapshot, too. */
function markSnapshotWorking(): void {
  // There is no marker if the agent was started by hand or restarted in-process.
  unlessError(['ENOENT', 'EACCES'], () => renameSync(triedMarker, worksMarker));
}
