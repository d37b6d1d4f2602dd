// Runs before `npm run test:long`: installs the packages of the long tests and builds farm, so that they start in a
// fresh clone.
import { readOptions } from './options.mjs';
import { bootTestPackages, directoryPackages, interopPackages, ready, unitPackages } from './ready.mjs';

readOptions(import.meta.url, {});
if (process.getuid?.() !== 0) {
  console.error('The long tests need root. Run the command with sudo.');
  process.exit(2);
}
ready([...new Set([...unitPackages, ...interopPackages, ...bootTestPackages, ...directoryPackages])]);
