// Compares farm, nfs-ganesha and unfs3 under the same loads, in network and mount namespaces of their own.
//   node bench/nfs/run.mjs --images .farm/images --unfs3 /usr/local/sbin/unfsd
// Needs root. unfs3 is built by hand: scripts/unfsd.sh.
//
// --images DIRECTORY   a farm's images, with debian-13 in it; default .farm/images
// --unfs3 PROGRAM      unfsd; without, unfs3 is left out
// --tags               unfs3 with -c (tags; its build needs --enable-cluster)
// --only A,B           of farm, ganesha, unfs3, and sealed: a sealed farm, with one client address
// --loads A,B          e.g. boot@1x1,boot@8x8,boot@64x4,getattr@8x8,read:32768@8x4,stream:131072@8x4,boots@64x4
// --rounds N           default 2: the servers in turn, all loads, again; the medians are printed
// --seconds N          of each load, default 3
// --processes N        of farm's NFS service; default its own
// --vm kernel|go       runs all in an emulated PC on a small image, with the kernel's WireGuard or with wireguard-go
// --keep DIRECTORY     where logs and configuration go, and stay
// --smoke              a short run of small loads, which fails if a call does; without --images, of a small image
import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readlinkSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { flag, listOf, number, oneOf, readOptions } from '../../scripts/options.mjs';
import { sealedPackages } from '../../scripts/ready.mjs';
import { enterOwnNamespaces, isInOwnNamespaces } from '../support/namespaces.mjs';
import { prepare, sharedImages } from '../support/prepare.mjs';
import { startSealedFarm } from './sealed.mjs';
import {
  address,
  clientAddress,
  ganeshaPackages,
  imageNeeds,
  imagesFor,
  networkCommands,
  startFarm,
  startGanesha,
  startUnfs3,
} from './servers.mjs';

const { values: options } = readOptions(import.meta.url, {
  images: { type: 'string' },
  unfs3: { type: 'string' },
  tags: flag,
  only: { type: 'string', default: 'farm,ganesha,unfs3', check: listOf(oneOf('farm', 'ganesha', 'unfs3', 'sealed')) },
  loads: {
    type: 'string',
    default:
      'boot@1x1,boot@8x8,boot@64x4,usual@1x1,usual@8x8,usual@64x4,getattr@8x8,lookup@8x8,read:32768@8x4,stream:131072@8x4,boots@64x4',
  },
  rounds: { type: 'string', default: '2', check: number },
  seconds: { type: 'string', default: '3', check: number },
  processes: { type: 'string', check: number },
  vm: { type: 'string', check: oneOf('kernel', 'go') },
  keep: { type: 'string' },
  smoke: flag,
});
if (options.smoke) Object.assign(options, { loads: 'boot@1x1,getattr@4x4,read:32768@4x4', rounds: '1', seconds: '1' });

const clientsMax = 64;
/** Extra time allowed for mounting and for replaying whole boots. */
const graceSeconds = options.smoke ? 30 : 120;
const load = fileURLToPath(new URL('load.mjs', import.meta.url));

const tunnelPackages = options.only.includes('sealed') ? [...sealedPackages, 'curl'] : [];
const vmPackages = options.vm === undefined ? [] : ['busybox-static', 'cpio', 'kmod', 'qemu-system-x86', 'xz-utils'];
const packages = [...ganeshaPackages, ...tunnelPackages, ...vmPackages];
await prepare({ needsRoot: true, packages, ...imageNeeds(options) });
if (options.vm !== undefined && !isInOwnNamespaces) {
  const { runInVirtualMachine } = await import('../support/virtual-machine.mjs');
  const version = join(options.images ?? sharedImages, 'debian-13', 'current');
  runInVirtualMachine(version, options.vm === 'go' ? ['module_blacklist=wireguard'] : []);
}
enterOwnNamespaces();
await compare();

async function compare() {
  const directory = options.keep === undefined ? mkdtempSync(join(tmpdir(), 'farm-nfs-bench-')) : resolve(options.keep);
  mkdirSync(directory, { recursive: true });
  for (const [program, ...args] of [...networkCommands, ['mount', '-t', 'tmpfs', 'tmpfs', '/run'], ['rpcbind']])
    execFileSync(String(program), args);
  // In the emulated PC, the small image is in memory. The host's files would be slower than any tunnel.
  const images = await imagesFor(options.vm === undefined ? options : { smoke: true }, directory);
  const root = resolve(images, 'debian-13', readlinkSync(join(images, 'debian-13', 'current')), 'root');
  const only = options.only.split(',');
  const servers = [];
  try {
    if (only.includes('farm')) {
      servers.push(
        await startFarm(directory, images, clientsMax, options.processes && `nfs: { processes: ${options.processes} }`),
      );
    }
    if (only.includes('sealed')) servers.push(await startSealedFarm(directory, images));
    if (only.includes('ganesha')) servers.push(await startGanesha(directory, root));
    if (only.includes('unfs3') && options.unfs3 !== undefined)
      servers.push(await startUnfs3(directory, resolve(options.unfs3), root, options.tags));
    const results = [];
    for (let round = 0; round < Number(options.rounds); round += 1) {
      for (const wanted of options.loads.split(','))
        for (const server of servers) results.push(await measure(server, wanted));
    }
    table(servers, results);
  } finally {
    for (const server of servers) await server.close();
    if (options.keep === undefined) rmSync(directory, { recursive: true, force: true });
  }
}

async function measure(server, wanted) {
  const [, mix, connections, depth] = /^(.+)@(\d+)x(\d+)$/.exec(wanted) ?? [];
  if (mix === undefined) throw new Error(`no load: ${wanted}`);
  const clients =
    server.clients ??
    Array.from({ length: Math.min(Number(connections), clientsMax) }, (_, index) => clientAddress(index + 1));
  const args = [
    load,
    '--server',
    server.address ?? address,
    '--port',
    server.port,
    '--path',
    server.path,
    '--connections',
    connections,
    '--depth',
    depth,
  ];
  args.push(
    ...(server.mountPort === undefined ? [] : ['--mount-port', server.mountPort]),
    '--clients',
    clients.join(','),
    '--privileged',
  );
  args.push(
    ...(mix === 'boots' ? ['--mix', 'boot', '--boots', '1'] : ['--mix', mix, '--seconds', options.seconds]),
    '--pid',
    server.pid,
    '--json',
  );
  const limit = graceSeconds + Number(options.seconds);
  const [program, ...words] = [...(server.inside ?? []), process.execPath, ...args.map(String)];
  const { stdout } = await promisify(execFile)(program, words, { timeout: limit * 1000 }).catch((error) => {
    if (error.killed) throw new Error(`${server.name} has not answered all calls of ${wanted} in ${limit} s`);
    // Status 1 still prints a result, which reports the failed calls.
    if (error.stdout) return error;
    throw new Error(`${server.name}, ${wanted}: ${error.stderr || error.message}`);
  });
  const result = { server: server.name, load: wanted, ...JSON.parse(stdout) };
  if (options.smoke && (result.failed > 0 || result.operations === 0 || result.megabytesPerSecond === 0)) {
    throw new Error(
      `${server.name} answered ${result.operations} calls of ${wanted}, and ${result.failed} wrongly: ${result.firstFailure}`,
    );
  }
  console.error(`${server.name} ${wanted} ${Math.round(result.operationsPerSecond)} op/s`);
  return result;
}

/** Prints one row for each load and server. The last column compares farm with the best of the others. */
function table(servers, results) {
  const number = (value, digits = 0) =>
    value.toLocaleString('en', { minimumFractionDigits: digits, maximumFractionDigits: digits });
  console.log(
    '| load | server | op/s | MB/s | p50 us | p99 us | us CPU each | MB (PSS) | MB resident | generator | farm is |',
  );
  console.log('|---|---|---:|---:|---:|---:|---:|---:|---:|---:|---:|');
  for (const wanted of new Set(results.map((result) => result.load))) {
    const rows = servers.map((server) => {
      const mine = results.filter((result) => result.load === wanted && result.server === server.name);
      const median = (pick) => mine.map(pick).sort((a, b) => a - b)[Math.floor(mine.length / 2)];
      return { server: server.name, failed: mine.find(({ failed }) => failed > 0), median };
    });
    const rate = ({ median }) => median((result) => result.operationsPerSecond);
    const best = Math.max(...rows.filter(({ server }) => server !== 'farm').map(rate));
    for (const { server, failed, median } of rows) {
      const cells = [
        number(median((result) => result.operationsPerSecond)),
        number(median((result) => result.megabytesPerSecond)),
        number(median((result) => result.p50)),
        number(median((result) => result.p99)),
        number(
          median((result) => result.microsecondsPerOperation),
          1,
        ),
        number(median((result) => result.memory.proportional / 1e6)),
        number(median((result) => result.memory.resident / 1e6)),
        `${number(median((result) => result.generatorShare * 100))} %`,
        server === 'farm' && rows.length > 1 ? `${number(rate({ median }) / best, 2)} x` : '',
      ];
      console.log(`| ${wanted} | ${server} | ${cells.join(' | ')} |`);
      if (failed !== undefined)
        console.log(`| | ${server}: ${failed.failed} failed, ${failed.firstFailure} | | | | | | | | |`);
    }
  }
}
