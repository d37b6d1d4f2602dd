// Tests what a real server gives to a machine behind its other NIC, which has a route to the farm's address.
import { afterAll, beforeAll, expect, it } from 'vitest';
import { Machine, SealedFarm, serverAddress } from '../features/sealed/sealed-farm.ts';
import { ip, makeSpaces, removeNamespaces } from '../support/namespaces.ts';

const lab = new SealedFarm();
const campus = new Machine(`${lab.space}c`, '192.0.2.9', () => {});
const config = 'sealed: false\ntls: {}\nnodes: { n1: { mac: "52:54:00:00:00:01", ip: 10.11.0.11, id: 1 } }\n';
const views = ['/status', '/metrics', '/api/v1/room'];
let inside: Machine;

const statusOf = (machine: Machine, path: string, ...options: readonly string[]): Promise<string> =>
  machine.curl(`https://${serverAddress}${path}`, '-k', '-o', '/dev/null', '-w', '%{http_code}', ...options);
const statusesOf = (machine: Machine, paths: readonly string[]) =>
  Promise.all(paths.map((path) => statusOf(machine, path)));
const bootFiles = (): readonly string[] => ['/boot', '/boot/n1.ipxe', `/images/debian-13/${lab.version}/kernel`];

beforeAll(async () => {
  await lab.create(config);
  makeSpaces([campus.space]);
  ip('-n', lab.space, 'link', 'add', 'wan0', 'type', 'veth', 'peer', 'name', 'eth0', 'netns', campus.space);
  for (const [space, nic, address] of [
    [lab.space, 'wan0', '192.0.2.1/24'],
    [campus.space, 'eth0', `${campus.address}/24`],
  ] as const) {
    ip('-n', space, 'address', 'add', address, 'dev', nic);
    ip('-n', space, 'link', 'set', nic, 'up');
  }
  ip('-n', campus.space, 'route', 'add', serverAddress, 'via', '192.0.2.1');
  await lab.serve();
  inside = lab.plugIn('52:54:00:00:00:99', '10.11.0.99');
});

afterAll(async () => {
  removeNamespaces([campus.space]);
  await lab.remove();
});

it('gets neither boot files nor the status, which a machine on the network of the farm gets', async () => {
  const paths = [...bootFiles(), ...views];
  expect(await statusesOf(inside, paths)).toEqual(paths.map(() => '200'));
  expect(await statusesOf(campus, paths)).toEqual(['403', '403', '403', '403', '403', '401']);
  expect(await statusOf(campus, '/api/v1/events')).toBe('401');
  const kernel = `tftp://${serverAddress}/images/debian-13/${lab.version}/kernel`;
  expect(await inside.curl(kernel)).toBe('kernel');
  await expect(campus.curl(kernel)).rejects.toThrow();
});

it.each([
  ['the port mapper', '0.111', '100000', '2'],
  ['NFS', '8.1', '100003', '3'],
  ['the lock manager', '15.205', '100021', '4'],
])('gets no answer from %s', async (_, port, ...program) => {
  const ping = (machine: Machine) =>
    machine.run('rpcinfo', ['-T', 'tcp', '-a', `${serverAddress}.${port}`, ...program]);
  expect(await ping(inside)).toContain('ready');
  await expect(ping(campus)).rejects.toThrow();
});

it('can log in to the web UI', async () => {
  expect(await statusOf(campus, '/')).toBe('200');
  expect(JSON.parse(await campus.curl(`${serverAddress}/api/v1/session`))).toMatchObject({ mustSignIn: true });
  const [token = ''] = /[\w-]{30,}/.exec(await lab.farm('page', 'token')) ?? [];
  expect(await statusOf(campus, '/api/v1/room', '-H', `Authorization: Bearer ${token}`)).toBe('200');
});

it('sees the status as one of `page.viewers`, and still no boot file', async () => {
  lab.configure(`${config}page: { viewers: [${campus.address}] }\n`);
  await expect.poll(() => statusesOf(campus, views), { timeout: 30_000 }).toEqual(['200', '200', '200']);
  expect(await statusesOf(campus, bootFiles())).toEqual(['403', '403', '403']);
});
