// Stands in for an agent of an open farm, to show the least CPU time that one can take on Node.js. It only does the
// input and output that the manual's timings require, and neither parses nor decides anything.
import { createHmac } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { constants, openSync, readdirSync, readFileSync, readSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { request } from 'node:http';
import { parseEnv } from 'node:util';

const { FARM_ADDRESS: address = '', FARM_SERVER: host } = parseEnv(readFileSync('/run/farm/boot.env', 'utf8'));
const size = Number(readFileSync('/etc/openmosix.map', 'utf8').split(' ')[2]);
const addresses = Array.from({ length: size }, (_, index) => address.replace(/\d+$/, String(index + 1)));
const peers = addresses.filter((other) => other !== address);
const port = 5428;
const buffer = Buffer.alloc(65_536);
const open = (path: string) => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
const counters = ['stat', 'meminfo', 'net/dev', 'diskstats', 'pressure/memory'].map((name) => open(`/proc/${name}`));
const inputs = readdirSync('/dev/input').map((name) => open(`/dev/input/${name}`));
const sign = (bytes: Buffer | string) => createHmac('sha256', 'key').update(bytes).digest();

const socket = createSocket('udp4').bind(port, address);
socket.on('message', (bytes, from) => {
  sign(bytes);
  if (bytes[0] === 1) send(0, from.address);
});

function send(wantsReply: number, to: string) {
  const bytes = Buffer.alloc(1400, wantsReply);
  sign(bytes);
  socket.send(bytes, port, to);
}

function readInput(fd: number) {
  try {
    readSync(fd, buffer);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EAGAIN') throw error;
  }
}

function report() {
  readdirSync('/proc');
  for (const path of ['/etc/farm/key', '/etc/openmosix.map', '/etc/hosts']) void stat(path);
  const body = JSON.stringify({ takesJobs: true, counts: { alive: peers.length } });
  const headers = { signature: sign(body).toString('hex') };
  request({ host, method: 'POST', path: '/agent/report', headers, agent: false }, (reply) => reply.resume()).end(body);
}

let round = 0;
setInterval(() => {
  for (const fd of counters) readSync(fd, buffer, 0, buffer.length, 0);
  for (const fd of inputs) readInput(fd);
  const peer = peers[Math.floor(Math.random() * peers.length)];
  if (peer !== undefined) send(1, peer);
  if (round++ % 5 === 0) report();
}, 1000);
console.error('migration.started');
