// The internet of a lab with a router: one host in a network namespace of its own, behind the router's NAT. It answers
// DNS for one web site, and serves that site. Nothing leads from it to this machine's interfaces.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Lab } from '../../src/lab/lab.ts';
import { routerNamespace } from '../../src/lab/lab-files.ts';

/** From the networks for documentation (RFC 5737). */
const internetAddress = '198.51.100.53';

export const webSite = { name: 'www.example.test', text: 'Hello from the internet' } as const;

/** The option with which the router asks this host for all names but its own. */
export const upstreamDns = `--server=${internetAddress}`;

const connect = /* sh */ `set -e
router=$1 internet=$2 site=$3
shift 3
: >"$internet"
unshare --net="$internet" true
in_router() { nsenter --net="$router" "$@"; }
in_internet() { nsenter --net="$internet" "$@"; }
in_router ip link add wan type veth peer name eth0 netns "$internet"
in_router ip address add 198.51.100.2/24 dev wan
in_router ip link set wan up
in_router sysctl -q net.ipv4.ip_forward=1
in_router nft 'add table ip nat; add chain ip nat out { type nat hook postrouting priority 100; }
  add rule ip nat out oifname wan masquerade'
in_internet ip address add ${internetAddress}/24 dev eth0
in_internet ip link set eth0 up
in_internet ip link set lo up
in_internet dnsmasq --conf-file=/dev/null --no-resolv --no-hosts --user=root --pid-file= "$@"
in_internet busybox httpd -p 8080 -h "$site"
`;

/** The address of the web site. Its port leaves port 80 to a test's own servers. */
export const webSiteUrl = `http://${webSite.name}:8080/index.html`;

/** Returns the file that keeps the host's network namespace, inside the lab. */
export function internetNamespace(lab: Lab): string {
  return join(lab.directory, 'internet.netns');
}

/** Connects the router's uplink. The host also has the `otherNames`. Its programs end with the lab. */
export async function connectInternet(lab: Lab, otherNames: readonly string[] = []): Promise<void> {
  writeFileSync(join(lab.directory, 'index.html'), `${webSite.text}\n`);
  const records = [webSite.name, ...otherNames].map((name) => `--host-record=${name},${internetAddress}`);
  const places = [routerNamespace(lab.directory), internetNamespace(lab), lab.directory];
  await lab.exec('sh', ['-c', connect, 'sh', ...places, ...records]);
}
