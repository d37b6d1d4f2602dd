// npm run demo: prepares a fresh clone and starts `farm demo`, a cluster of diskless virtual machines. Forwards all
// options.
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { bootPackages, ready, top } from './ready.mjs';

ready(bootPackages);
const demo = spawn(
  process.execPath,
  [join(top, 'bin', 'farm'), 'demo', '--directory', join(top, '.farm', 'demo'), ...process.argv.slice(2)],
  {
    stdio: 'inherit',
  },
);
// The terminal sends Ctrl-C to both processes. Wait for the demo to shut down its machines and exit.
for (const signal of /** @type {const} */ (['SIGINT', 'SIGTERM'])) process.on(signal, () => demo.kill(signal));
demo.on('exit', (code) => {
  process.exitCode = code ?? 2;
});
