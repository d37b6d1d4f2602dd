// Runs farm, the floor and nfs-ganesha on this machine. Each load gets a new disk and a new server, so nothing is cached.
import { execFileSync } from 'node:child_process';
import { copyFileSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { networkCommands, serveFarm, startFloor, startGanesha, writeFarm } from '../nfs/servers.mjs';
import { Disk } from './disk.mjs';
import { mortal, spawnMortal } from './isolation.mjs';
import { inCgroup } from './throttle.mjs';
import { roomSize } from './user.mjs';

export const sharedHome = 'profiles: { default: { image: debian-13, shared: [/home] } }';

/** Returns the servers to compare, each with its name and a function that measures a load. */
export function hostServers({ directory, cgroup, images, farms, peers, settings, limits, sizes }) {
  for (const [program, ...args] of networkCommands) execFileSync(String(program), args);
  // rpcbind changes its user, which cancels the signal at its parent's death. The end of a PID namespace does kill it.
  spawnMortal(['unshare', '--pid', '--kill-child', 'sh', '-c', /* sh */ 'rpcbind -f & wait'], { stdio: 'ignore' });
  const wrapper = [...mortal, ...(cgroup === undefined ? [] : inCgroup(cgroup))];
  // With a copy of Node.js, the server shares no pages with the load generator, which would lower its PSS.
  const node = join(directory, 'node');
  copyFileSync(process.execPath, node);

  async function measure(load, homes, start) {
    const fill = (home, number) => load.fill?.(home, number, sizes);
    const disk = new Disk(join(directory, 'disk'), homes, fill, { cgroup, limits });
    const server = await start();
    try {
      return await load.run({ server, disk, sizes });
    } finally {
      await server.close();
      disk.remove();
    }
  }

  function measureFarm(command, load) {
    const farm = writeFarm(directory, images, roomSize, `${sharedHome}\n${settings}`);
    return measure(load, join(farm, load.writesRoots ? 'state/private' : 'shared/home'), async () => ({
      ...(await serveFarm(farm, { command, node, wrapper, only: 'dhcp,tftp,http,nfs' })),
      homes: '/home',
    }));
  }

  function measureGanesha(load) {
    const homes = join(directory, 'home');
    const root = realpathSync(join(images, 'debian-13', 'current', 'root'));
    return measure(load, homes, async () => {
      const server = await startGanesha(directory, root, { otherPaths: [homes], wrapper });
      // A clean exit takes seconds, and the disk is thrown away.
      const close = () => process.kill(Number(server.pid), 'SIGKILL') && server.close();
      return { ...server, homes, close };
    });
  }

  function measureFloor(load) {
    const homes = join(directory, 'home');
    const program = join(directory, 'floor');
    const source = fileURLToPath(new URL('floor.c', import.meta.url));
    execFileSync('gcc', ['-O2', '-Wall', '-Wextra', '-Werror', '-pthread', source, '-o', program]);
    return measure(load, homes, async () => ({ ...(await startFloor(program, homes, wrapper)), homes }));
  }

  return [
    ...farms.map(({ name, command }) => ({ name, measure: (load) => measureFarm(command, load) })),
    ...(peers.includes('floor') ? [{ name: 'floor', measure: measureFloor }] : []),
    ...(peers.includes('ganesha') ? [{ name: 'nfs-ganesha', measure: measureGanesha }] : []),
  ];
}
