// Starts the NFS servers under test in typical configurations, serving the same image in one network namespace.
import { spawn } from 'node:child_process';
import {
  closeSync,
  mkdirSync,
  openSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { bundle } from '../support/bundle.mjs';
import { sharedImages } from '../support/prepare.mjs';
import { readRecording } from './recording.mjs';

const ours = fileURLToPath(new URL('../../bin/farm', import.meta.url));
/**
 * The servers' address. All addresses of this network belong to the loopback device of the namespace, so each client
 * can have its own.
 */
export const address = '10.99.0.1';
const prefix = 16;
export const networkCommands = [
  ['ip', 'link', 'set', 'lo', 'up'],
  ['ip', 'address', 'add', `${address}/${prefix}`, 'dev', 'lo'],
];
export const clientAddress = (number) => `10.99.${1 + (number >> 8)}.${number & 255}`;
const loopback = { nic: 'lo', server: address, clientAddress };
const clientMac = (number) =>
  `52:54:00:00:${Buffer.of(1 + (number >> 8)).toString('hex')}:${Buffer.of(number & 255).toString('hex')}`;
export const ganeshaPackages = ['iproute2', 'nfs-ganesha', 'nfs-ganesha-vfs', 'rpcbind'];
const ports = { ganesha: 2050, ganeshaMount: 20_048, unfs3: 2051, floor: 2052 };

/** The seconds in which a server must start, which suffice in an emulated PC too. */
const startLimit = 300;

/**
 * Starts a program and waits until its log matches `ready`. Output goes directly to the file `log`, since an undrained
 * pipe would block the server.
 * @param {string} log
 * @param {string[]} words
 * @param {RegExp} ready
 */
async function start(log, [program = '', ...args], ready) {
  const file = openSync(log, 'w');
  const child = spawn(program, args, { stdio: ['ignore', file, file] });
  closeSync(file);
  let failed;
  child.on('error', (error) => {
    failed = error.message;
  });
  child.on('exit', (code, signal) => {
    failed ??= `ended with ${signal ?? code}`;
  });
  for (const until = Date.now() + startLimit * 1000; !ready.test(readFileSync(log, 'utf8')); await delay(50)) {
    if (failed === undefined && Date.now() < until) continue;
    child.kill('SIGKILL');
    throw new Error(
      `${program} ${failed ?? `is not ready after ${startLimit} s`}: ${readFileSync(log, 'utf8').slice(-500)}`,
    );
  }
  return { pid: child.pid, close: () => end(child) };
}

/** Stops a program, allowing ten seconds for a clean exit. */
function end(child) {
  return new Promise((settle) => {
    if (child.exitCode !== null || child.signalCode !== null) {
      settle(undefined);
      return;
    }
    child.on('exit', settle);
    child.kill('SIGTERM');
    setTimeout(() => child.kill('SIGKILL'), 10_000).unref();
  });
}

/** Returns what `prepare` must provide before `imagesFor` is called with the same options. */
export function imageNeeds(/** @type {{ images?: string | undefined, smoke?: boolean }} */ { images, smoke }) {
  return { images: smoke && images === undefined ? [] : ['debian-13'], imagesDirectory: images };
}

/**
 * Returns the directory of the images that the options name, or .farm/images. A smoke run without the option gets a
 * small image of its own.
 * @param {{ images?: string | undefined, smoke?: boolean }} options
 * @param {string} directory
 */
export async function imagesFor({ images, smoke }, directory) {
  if (images !== undefined || !smoke) return images ?? sharedImages;
  const { makeSmallImage } = /** @type {typeof import('./small-image.ts')} */ (
    await import(await bundle('nfs/small-image'))
  );
  const made = join(directory, 'images');
  await makeSmallImage(made, readRecording(fileURLToPath(new URL('boot.txt', import.meta.url))));
  return made;
}

/**
 * Writes a farm of `nodes` nodes on the image in `images`. The busiest directories get a tagged file per node to
 * exercise tag resolution, which is always on.
 */
export function writeFarm(directory, images, nodes, settings = '', network = loopback) {
  const farm = join(directory, 'farm');
  rmSync(farm, { recursive: true, force: true });
  for (const path of ['overlays/root/usr/lib/x86_64-linux-gnu', 'overlays/root/etc', 'overlays/root/usr/bin'])
    mkdirSync(join(farm, path), { recursive: true });
  mkdirSync(join(farm, 'state'), { recursive: true, mode: 0o700 });
  writeFileSync(join(farm, 'state', 'key'), `${'5a'.repeat(32)}\n`, { mode: 0o600 });
  symlinkSync(resolve(images), join(farm, 'images'));
  const lines = [
    'name: bench',
    'domain: bench.lan',
    ...settings.split('\n'),
    ...(/^sealed:/m.test(settings) ? [] : ['sealed: false']),
    'networks:',
    `  main: { interface: ${network.nic}, address: ${network.server}/${prefix} }`,
    'nodes:',
  ];
  for (let number = 1; number <= nodes; number += 1) {
    lines.push(`  n${number}: { id: ${number}, mac: "${clientMac(number)}", ip: ${network.clientAddress(number)} }`);
    for (const path of ['usr/lib/x86_64-linux-gnu', 'etc', 'usr/bin'])
      writeFileSync(join(farm, 'overlays/root', path, `bench$$HOST=n${number}$$`), `${number}\n`);
  }
  writeFileSync(join(farm, 'farm.yaml'), `${lines.join('\n')}\n`);
  return farm;
}

/**
 * `wrapper` is a command that executes the server.
 * @typedef {{ command?: string | undefined, only?: string, node?: string, wrapper?: string[] }} ServeOptions
 */

/**
 * Writes a farm and serves it.
 * @param {ServeOptions & { network?: typeof loopback }} options
 */
export function startFarm(directory, images, nodes, settings = '', options = {}) {
  return serveFarm(writeFarm(directory, images, nodes, settings, options.network), options);
}

/**
 * Serves the farm in the directory `farm`.
 * @param {string} farm
 * @param {ServeOptions} options
 */
export async function serveFarm(farm, { command = ours, only = 'nfs', node = process.execPath, wrapper = [] }) {
  const flags = process.env['SERVER_FLAGS']?.split(' ') ?? [];
  const args = [...flags, command, '-C', farm, 'serve', '--only', only, '--log-format', 'json'];
  const server = await start(`${farm}.log`, [...wrapper, node, ...args], /serve\.ready/);
  const version = readlinkSync(join(farm, 'images', 'debian-13', 'current'));
  return { name: 'farm', ...server, port: 2049, path: `/debian-13/${version}`, directory: farm };
}

/**
 * Starts nfs-ganesha, which needs rpcbind to start.
 * @param {{ otherPaths?: string[], wrapper?: string[] }} options
 */
export async function startGanesha(directory, root, options = {}) {
  const { otherPaths = [], wrapper = [] } = options;
  const { ganeshaConf } = await import(await bundle('support/ganesha'));
  const configuration = join(directory, 'ganesha.conf');
  writeFileSync(
    configuration,
    ganeshaConf({ path: root, otherPaths, access: 'RW', port: ports.ganesha, mountPort: ports.ganeshaMount }),
  );
  const log = join(directory, 'ganesha.log');
  const args = ['-F', '-f', configuration, '-p', join(directory, 'ganesha.pid'), '-L', 'STDOUT', '-N', 'NIV_EVENT'];
  const server = await start(log, [...wrapper, 'ganesha.nfsd', ...args], /NFS SERVER INITIALIZED/);
  return { name: 'nfs-ganesha', ...server, port: ports.ganesha, mountPort: ports.ganeshaMount, path: root };
}

/** Starts the compiled bench/home/floor.c, which serves `root` under any path. */
export async function startFloor(program, root, wrapper) {
  const words = [...wrapper, program, root, address, String(ports.floor)];
  return { name: 'floor', ...(await start(`${program}.log`, words, /listening/)), port: ports.floor };
}

/** Starts unfs3. `tags` enables its cluster extensions, which must be compiled into `program`. */
export async function startUnfs3(directory, program, root, tags) {
  const exportsFile = join(directory, 'exports');
  writeFileSync(exportsFile, `${root} (rw,no_root_squash)\n`);
  const args = [
    '-d',
    '-t',
    '-p',
    '-e',
    exportsFile,
    '-n',
    String(ports.unfs3),
    '-m',
    String(ports.unfs3),
    ...(tags ? ['-c'] : []),
  ];
  const name = tags ? 'unfs3 -c' : 'unfs3';
  const child = spawn(program, args, { stdio: 'ignore' });
  await new Promise((settle, reject) => {
    child.on('error', reject);
    child.on('exit', (code) => reject(new Error(`${program} ended with ${code}`)));
    setTimeout(settle, 500); // unfs3 prints nothing when it is ready
  });
  return { name, pid: child.pid, close: () => end(child), port: ports.unfs3, path: root };
}
