// Makes a farm as `farm init` does, without starting a process.
import { type InitOptions, initFarm } from '../../src/config/edit/init-farm.ts';

/** By default the farm is `lab`, is not sealed, and has 10.11.0.1/24 on eth1. */
export function initLab(directory: string, options: InitOptions = {}): void {
  const defaults = { name: 'lab', interface: 'eth1', address: '10.11.0.1/24', switches: { sealed: false } };
  initFarm(directory, { ...defaults, ...options }, []);
}
