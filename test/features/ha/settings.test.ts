// Tests the key `ha` of farm.yaml, starting from the manual's example.
import { hostname } from 'node:os';
import { expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { haSetting } from '../../support/ha-chapter.ts';

const text = `name: lab
sealed: false
networks:
  main: { interface: eth1, address: 10.11.0.1/24, range: 10.11.0.20-10.11.0.99, router: 10.11.0.254 }
  far: { via: main, address: 10.12.0.0/24 }
nodes:
  n1: { id: 1, mac: "52:54:00:00:01:01", ip: 10.11.0.11 }
${haSetting}`;

it.each([
  ['one', 'eth1'],
  ['two', 'eno1'],
])('gives the server %s the NIC %s, and remembers those of both', (name, nic) => {
  const { networks, ha } = parseFarm(text.replace(`${name}:`, `${hostname()}:`), '/srv/lab');
  expect(networks.map(({ link }) => link.interface)).toEqual([nic, nic]);
  expect(ha?.servers.map(({ interfaces }) => interfaces)).toEqual([{ main: 'eth1' }, { main: 'eno1' }]);
});

it('lets the router be the vote', () => {
  expect(parseFarm(text.replace('10.11.0.4', '10.11.0.254'), '/srv/lab').ha?.vote).toBe('10.11.0.254');
});

it.each([
  ['10.11.0.4', '10.11.0.11', 'is the address of node n1'],
  ['10.11.0.4', '10.11.0.50', 'may be given to a PC'],
  ['10.11.0.4', '10.12.0.4', "expected an address on the nodes' own network"],
  ['10.11.0.4', '10.11.0.3', 'occurs twice'],
  ['ip: 10.11.0.2', 'ip: 10.11.0.1', "is the server's own address"],
  ['ip: 10.11.0.2', 'ip: 10.13.0.2', 'is not in network main'],
  ['192.168.9.1', '10.11.0.7', 'the link needs its own cable'],
  ['{ main: eno1 }', '{ far: eno1 }', 'there is no network far with `interface`'],
  ['/dev/vdb }', '/dev/vdb, fence: { agent: fence_ipmilan } }', 'for both servers, or for neither'],
  ['/dev/vdb', '"/dev/vdb; x"', 'expected a block device'],
  ['    one:', '    # one:', 'expected two servers'],
])('refuses %s changed to %s', (from, to, message) => {
  expect(() => parseFarm(text.replace(from, to), '/srv/lab')).toThrow(message);
});

it('refuses swap on the server, which would not move with the farm', () => {
  expect(() => parseFarm(`swap: { server: 1g }\n${text}`, '/srv/lab')).toThrow('`ha` and `swap.server` exclude');
  expect(parseFarm(`swap: { peers: 1g }\n${text}`, '/srv/lab').swap.peers).toBe(2 ** 30);
});

it('refuses a shared path with async, whose last changes a failover would lose', () => {
  const withAsync = (value: boolean) =>
    `profiles: { default: { shared: [{ path: /home, async: ${value} }] } }\n${text}`;
  expect(() => parseFarm(withAsync(true), '/srv/lab')).toThrow(/`ha` and `async` exclude each other: .* \/home;/);
  expect(parseFarm(withAsync(false), '/srv/lab').ha).toBeDefined();
});
