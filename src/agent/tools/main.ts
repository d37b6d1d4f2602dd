// Multi-call program for the node tools, selected by invocation name or first argument.
import { basename } from 'node:path';
import { FarmError, systemCode } from '../../base/errors.ts';
import { hpcMountPoint, openHpc } from './hpc.ts';
import { idleNodes, usage as idleNodesUsage } from './idle-nodes.ts';
import { mosmon, usage as mosmonUsage } from './mosmon.ts';
import { mtop, usage as mtopUsage } from './mtop.ts';
import { processToolEnvironment } from './process-environment.ts';
import { setpe, usage as setpeUsage } from './setpe.ts';
import { showmap, usage as showmapUsage } from './showmap.ts';
import { exitError, exitOk, formatToolError, type NamedTool, runNamedTool } from './tool.ts';
import { quickTools } from './tool-server.ts';

const tools: Readonly<Record<string, NamedTool>> = {
  setpe: { run: setpe, usage: setpeUsage },
  showmap: { run: showmap, usage: showmapUsage },
  mosmon: { run: mosmon, usage: mosmonUsage },
  mtop: { run: mtop, usage: mtopUsage },
  'idle-nodes': { run: idleNodes, usage: idleNodesUsage },
  ...quickTools,
};

await runTool();

async function runTool(): Promise<void> {
  // EPIPE (`mps ax | head -1`) is not an error.
  process.stdout.on('error', (error) => process.exit(systemCode(error) === 'EPIPE' ? exitOk : exitError));
  const called = basename(process.argv[1] ?? '');
  const [first = '', ...rest] = process.argv.slice(2);
  const [name, args] = Object.hasOwn(tools, called) ? [called, process.argv.slice(2)] : [first, rest];
  const tool = Object.hasOwn(tools, name) ? tools[name] : undefined;
  if (tool === undefined) {
    process.stderr.write(
      formatToolError(
        'farm-tools',
        new FarmError(
          'usage',
          `"${name}" is not one of farm's node tools`,
          `the tools are ${Object.keys(tools).join(', ')}`,
        ),
      ),
    );
    process.exitCode = exitError;
  } else
    process.exitCode = await runNamedTool(
      name,
      tool,
      args,
      processToolEnvironment(openHpc(process.env['FARM_HPC'] ?? hpcMountPoint)),
    );
}
