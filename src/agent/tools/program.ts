// The tools of a node in one program: the name that it was called by, or else the first argument, chooses the tool.
// Nothing here may run or be read when the file is loaded: a startup snapshot is made from it on another machine.
import { basename } from 'node:path';
import { FarmError, systemCode } from '../../base/errors.ts';
import { quickTools } from './desk.ts';
import { hpcPlace, openHpc } from './hpc.ts';
import { mosmon, usage as mosmonUsage } from './mosmon.ts';
import { mtop, usage as mtopUsage } from './mtop.ts';
import { ownWorld } from './own-world.ts';
import { setpe, usage as setpeUsage } from './setpe.ts';
import { showmap, usage as showmapUsage } from './showmap.ts';
import { complaintOf, done, type NamedTool, runNamed, unable } from './tool.ts';

const tools: Readonly<Record<string, NamedTool>> = {
  setpe: { run: setpe, usage: setpeUsage },
  showmap: { run: showmap, usage: showmapUsage },
  mosmon: { run: mosmon, usage: mosmonUsage },
  mtop: { run: mtop, usage: mtopUsage },
  ...quickTools,
};

/** Runs the tool that the arguments of this process name. */
export async function runTool(): Promise<void> {
  // A reader that stops early (`mps ax | head -1`) is no error.
  process.stdout.on('error', (error) => process.exit(systemCode(error) === 'EPIPE' ? done : unable));
  const called = basename(process.argv[1] ?? '');
  const [first = '', ...rest] = process.argv.slice(2);
  const [name, args] = Object.hasOwn(tools, called) ? [called, process.argv.slice(2)] : [first, rest];
  const tool = Object.hasOwn(tools, name) ? tools[name] : undefined;
  if (tool === undefined) {
    process.stderr.write(complaintOf('farm-tools', new FarmError('usage', `"${name}" is none of the tools`, `they are ${Object.keys(tools).join(', ')}`)));
    process.exitCode = unable;
  } else process.exitCode = await runNamed(name, tool, args, ownWorld(openHpc(process.env['FARM_HPC'] ?? hpcPlace)));
}
