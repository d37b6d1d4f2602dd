// Starts a sealed farm with one client, which has a network namespace and a WireGuard tunnel of its own.
import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { startFarm } from './servers.mjs';

const network = { nic: 'sealed0', server: '10.98.0.1', clientAddress: () => '10.98.0.11' };
/** As in src/cluster/tunnel.ts. */
const tunnel = { address: '198.19.0.1', port: 51_900 };
const inside = ['ip', 'netns', 'exec', 'client'];

/** @param {string} line */
const onServer = (line) => execFileSync('sh', ['-ec', line]);
/** @param {string} line */
const onClient = (line) => execFileSync('ip', [...inside.slice(1), 'sh', '-ec', line], { encoding: 'utf8' }).trim();

/**
 * @param {string} directory
 * @param {string} images
 */
export async function startSealedFarm(directory, images) {
  const { nic, server } = network;
  const client = network.clientAddress();
  onServer(`ip netns add client; ip link add ${nic} up type veth peer name eth0 netns client`);
  onServer(`ip address add ${server}/16 dev ${nic}`);
  onClient(`ip address add ${client}/16 dev eth0; ip link set eth0 up`);
  const own = join(directory, 'sealed');
  mkdirSync(own, { recursive: true });
  const farm = await startFarm(own, images, 1, 'sealed: true', { only: 'nfs,http', network });
  const keyFile = join(own, 'client.key');
  const key = Buffer.from(onClient(`umask 077; wg genkey | tee ${keyFile} | wg pubkey`), 'base64').toString('hex');
  const curl = "curl --silent --show-error --noproxy '*'";
  const answer = onClient(`${curl} --data ${key} ${server}/tunnel`);
  if (answer !== 'registered') throw new Error(`no tunnel: ${answer}`);
  const serverKey = Buffer.from(onClient(`${curl} ${server}/tunnel/key`), 'hex').toString('base64');
  onClient('ip link add wg0 type wireguard 2>/dev/null || wireguard-go wg0 >/dev/null 2>&1');
  onClient(
    `wg set wg0 private-key ${keyFile} peer ${serverKey} endpoint ${server}:${tunnel.port} allowed-ips ${tunnel.address}`,
  );
  onClient(`ip link set wg0 up; ip route add ${tunnel.address} dev wg0 src ${client}`);
  return { ...farm, name: 'sealed', address: tunnel.address, clients: [client], inside };
}
