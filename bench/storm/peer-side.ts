// The peers' side: dnsmasq, nginx and nfs-ganesha, tuned for a full room. All PCs share one read-only root.

import { copyFileSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { networkAddress } from '../../src/base/addresses.ts';
import { silentLog } from '../../src/base/log.ts';
import { run } from '../../src/base/processes.ts';
import { builtinOverlays } from '../../src/cli/package.ts';
import { programFiles } from '../../src/cli/program-files.ts';
import { tagClient } from '../../src/config/farm.ts';
import { Images } from '../../src/image-store/images.ts';
import { LiveFarm } from '../../src/overlays/live.ts';
import { writeRoot } from '../boot/peer-root.ts';
import { type GaneshaSettings, ganeshaConf } from '../support/ganesha.ts';
import { type Image, loaderFile } from './image.ts';
import { type Host, nic, prefix, serverAddress } from './network.ts';
import { type Side, type SideParts, startProgram } from './side.ts';

/** nfs-ganesha cannot serve MOUNT on the NFS port. */
export const mountPort = 20_048;
const ipv6Prefix = 'fd00:11::';
/** More than the largest room needs. */
const maxConnections = 8192;

/** The root is a node's view of the farm. */
export async function peerSide({ farmDirectory, ...parts }: SideParts): Promise<Side> {
  const path = join(parts.work, 'node-root');
  await writeNodeRoot(farmDirectory, parts.image, path);
  return peerServers(parts, { path, access: 'RO' });
}

/** The PCs mount `exports.path` as their root. */
export async function peerServers(
  { work, logDirectory, image, network }: Omit<SideParts, 'farmDirectory'>,
  exports: Pick<GaneshaSettings, 'path' | 'otherPaths' | 'access'>,
): Promise<Side> {
  const directory = join(work, 'peers');
  const { server } = network;
  const at = (name: string): string => join(directory, name);
  mkdirSync(at('files/loaders'), { recursive: true });
  for (const name of [loaderFile, 'kernel', 'initramfs'])
    copyFileSync(join(image.directory, name), at(`files/${name}`));
  writeFileSync(at('files/boot.ipxe'), menu(exports.path));
  writeFileSync(at('dnsmasq.conf'), dnsmasqConf(at('files'), network.pcs));
  writeFileSync(at('nginx.conf'), nginxConf(directory));
  writeFileSync(at('ganesha.conf'), ganeshaConf({ ...exports, mountPort, maxConnections }));
  // dnsmasq sends router advertisements only on an interface that has an address in their prefix.
  await server.namespace.batch('ip', [`address add ${ipv6Prefix}1/64 dev ${nic} nodad`]);
  const start = (words: readonly string[], ready: RegExp): Promise<void> =>
    startProgram(server, words, join(logDirectory, `${words[0]}.log`), ready);
  return {
    name: 'dnsmasq + nginx + nfs-ganesha',
    async start() {
      await server.namespace.inside(() => run('rpcbind', []));
      await Promise.all([
        start(['dnsmasq', '--keep-in-foreground', '--log-facility=-', `--conf-file=${at('dnsmasq.conf')}`], /started/),
        start(['nginx', '-e', 'stderr', '-c', at('nginx.conf')], /start worker process/),
        start(
          ['ganesha.nfsd', '-F', '-f', at('ganesha.conf'), '-p', at('ganesha.pid'), '-L', 'STDOUT', '-N', 'NIV_EVENT'],
          /NFS SERVER INITIALIZED/,
        ),
      ]);
    },
  };
}

async function writeNodeRoot(directory: string, image: Image, root: string): Promise<void> {
  const live = new LiveFarm({ directory, builtinOverlays, programFiles: programFiles(), log: silentLog });
  const { farm, overlay } = live.published;
  const base = new Images(directory, overlay).base(image.version);
  const [node] = farm.nodes;
  if (base === undefined || node === undefined) throw new Error(`${directory} has no image or no node`);
  await writeRoot(base, tagClient(farm, node), root, new AbortController().signal);
}

function menu(root: string): string {
  return `#!ipxe
:retry
kernel /kernel initrd=initramfs farm.root=${serverAddress}:${root},nocto,mountport=${mountPort} || goto retry
initrd --name initramfs /initramfs || goto retry
boot
`;
}

function dnsmasqConf(files: string, pcs: readonly Host[]): string {
  const lines = [
    'port=0',
    `interface=${nic}`,
    'bind-interfaces',
    'user=root',
    'pid-file=',
    `dhcp-range=${networkAddress({ address: serverAddress, prefix })},static,infinite`,
    'dhcp-authoritative',
    `dhcp-lease-max=${maxConnections}`,
    // All addresses are fixed, so there is no reason to rewrite and sync a lease file after each reply.
    'leasefile-ro',
    'no-ping',
    'quiet-dhcp',
    // Without a router advertisement, iPXE waits 13 s for one.
    'enable-ra',
    `dhcp-range=${ipv6Prefix},ra-only`,
    'dhcp-option=encap:175,176,1b', // iPXE's no-pxedhcp, which skips its 2 s wait for a proxy
    'enable-tftp',
    `tftp-root=${files}`,
    `tftp-max=${maxConnections}`,
    'dhcp-match=set:ipxe,175',
    `dhcp-boot=tag:!ipxe,${loaderFile}`,
    `dhcp-boot=tag:ipxe,http://${serverAddress}/boot.ipxe`,
    ...pcs.map(({ mac, address }) => `dhcp-host=${mac},${address},infinite`),
  ];
  return `${lines.join('\n')}\n`;
}

function nginxConf(directory: string): string {
  const temporary = ['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'];
  return `daemon off;
user root;
pid ${directory}/nginx.pid;
error_log stderr notice;
worker_processes auto;
worker_rlimit_nofile ${2 * maxConnections};
events { worker_connections ${maxConnections}; }
http {
  access_log off;
  sendfile on;
  tcp_nopush on;
  # A full port can keep a PC waiting for longer than the defaults allow.
  send_timeout 1h;
  default_type application/octet-stream;
  ${temporary.map((name) => `${name}_temp_path ${directory}/${name};`).join('\n  ')}
  server {
    listen 80 backlog=${maxConnections};
    root ${directory}/files;
  }
}
`;
}
