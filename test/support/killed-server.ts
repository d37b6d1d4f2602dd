// Runs witness.ts on a new farm, in a network namespace whose loopback has the addresses of server and nodes. Needs
// root.
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { bundle, ip, makeSpaces, removeNamespaces } from '../interop/support/namespaces.ts';
import { makeImage } from './made-image.ts';
import { makeSmallFarm } from './small-farm.ts';
import { timeoutFactor } from './time-limits.ts';

const command = fileURLToPath(new URL('../../bin/farm', import.meta.url));

/** Covers one server start and its load. */
export const killCycleTimeoutMs: number = timeoutFactor * 20_000;

/** Returns the witness's counts. Throws if data was lost, keeping the farm and its logs. */
export async function killUnderLoad(kills: number, seed: number): Promise<Readonly<Record<'kills' | 'found', number>>> {
  const top = mkdtempSync(join(tmpdir(), 'farm-killed-'));
  const farm = join(top, 'farm');
  const witness = join(top, 'witness.mjs');
  const space = `fk${process.pid}`;
  const version = await makeImage(join(farm, 'images'), { name: 'debian-13', files: { 'home/readme': '' } });
  makeSmallFarm(farm, [
    ...[
      'name: lab',
      'sealed: false',
      'nfs: { processes: 2 }',
      'networks: { main: { interface: lo, address: 10.11.0.1/24 } }',
    ],
    'profiles: { default: { root_access: { privileged: false }, shared: [{ path: /home, squash: none, privileged: false }] } }',
    ...['nodes:', ...[1, 2].map((id) => `  n${id}: { id: ${id}, mac: "52:54:00:00:01:0${id}", ip: 10.11.0.1${id} }`)],
  ]);
  await bundle(new URL('witness.ts', import.meta.url), witness);
  makeSpaces([space]);
  try {
    ip('-n', space, 'address', 'add', '10.11.0.1/24', 'dev', 'lo');
    const args = [
      'netns',
      'exec',
      space,
      process.execPath,
      witness,
      command,
      farm,
      `/debian-13/${version}`,
      String(kills),
      String(seed),
    ];
    const { stdout } = await promisify(execFile)('ip', args, { timeout: (kills + 2) * killCycleTimeoutMs });
    rmSync(top, { recursive: true });
    return JSON.parse(stdout);
  } finally {
    removeNamespaces([space]);
  }
}
