// Runs in the namespaces of run.ts, and prints its counts. Arguments: directory, load, rounds, seed, farm command.
import { join } from 'node:path';
import { seeded } from '../balance-simulation.ts';
import { JournalLoad } from './journal-load.ts';
import { makeNfsFarm, NfsLoad, serverAddress } from './nfs-load.ts';
import { runRounds, totalOf } from './rounds.ts';
import { run, Volume } from './volume.ts';

const [top = '', kind = '', rounds = '', seed = '', command = ''] = process.argv.slice(2);
const random = seeded(Number(seed));
const farm = join(top, 'farm');
process.umask(0o022);

// /home has a disk of its own, while /srv shares that of state/.
const volumes: Volume[] = [];
for (const mountPoint of kind === 'nfs' ? [farm, join(farm, 'shared', 'home')] : [farm])
  volumes.push(await Volume.make(join(top, `disk-${volumes.length}`), mountPoint, seeded(random() * 2 ** 31)));
for (const volume of volumes) await volume.mount();

if (kind === 'nfs') {
  await run('ip', ['link', 'set', 'lo', 'up']);
  await run('ip', ['address', 'add', `${serverAddress}/24`, 'dev', 'lo']);
  await makeNfsFarm(join(top, 'original'));
  await run('cp', ['-aT', join(top, 'original'), farm]);
  await run('sync', ['-f', ...volumes.map(({ mountPoint }) => mountPoint)]);
}
const load =
  kind === 'nfs' ? new NfsLoad(command, farm, random) : new JournalLoad(join(top, 'journal-program.mjs'), farm);
await runRounds(load, volumes, Number(rounds), random);
for (const volume of volumes.toReversed()) await volume.unmount();
console.log(JSON.stringify({ ...totalOf(load.tallies), checked: load.checked }));
process.exit();
