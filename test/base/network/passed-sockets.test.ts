// Tests how sockets passed by systemd are identified and claimed.
import { endianness } from 'node:os';
import * as fc from 'fast-check';
import { afterEach, describe, expect, it } from 'vitest';
import { ipv4, ipv4Any } from '../../../src/base/addresses.ts';
import {
  boundSockets,
  claimPassedSocket,
  passedSockets,
  registerPassedSockets,
  unclaimedSockets,
} from '../../../src/base/network/passed-sockets.ts';

afterEach(() => registerPassedSockets([]));

const head =
  '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode ref pointer drops\n';
const row = (local: string, inode: number): string =>
  `  126: ${local} 00000000:0000 07 00000000:00000000 00:00000000 00000000     0        0 ${inode} 2 0000000000000000 0\n`;

describe.runIf(endianness() === 'LE')('the tables of /proc/net', () => {
  it('show the address and port of each socket', () => {
    const tables = {
      udp: head + row('00000000:0043', 17) + row('01000B0A:0045', 18),
      tcp: head + row('01000B0A:0050', 19),
    };
    expect([...boundSockets((transport) => tables[transport])]).toEqual([
      ['19', { transport: 'tcp', address: '10.11.0.1', port: 80 }],
      ['17', { transport: 'udp', address: '0.0.0.0', port: 67 }],
      ['18', { transport: 'udp', address: '10.11.0.1', port: 69 }],
    ]);
  });

  it('are parsed, skipping closed connections and IPv6', () => {
    const table = head + row('0100007F:0050', 0) + row('00000000000000000000000001000000:0050', 20);
    expect([...boundSockets(() => table + row('0100007F:0051', 21)).keys()]).toEqual(['21']);
  });

  it('never crash the parser', async () => {
    await fc.assert(
      fc.property(fc.string(), (text) => boundSockets(() => text) instanceof Map),
      { numRuns: 200 },
    );
  });
});

describe('the environment from systemd', () => {
  it.each([
    ['nothing', {}],
    ['the number of another process', { LISTEN_PID: '1', LISTEN_FDS: '3' }],
    ['no number of sockets', { LISTEN_PID: '7' }],
    ['a number of 0', { LISTEN_PID: '7', LISTEN_FDS: '0' }],
  ])('passes no sockets with %s', (_what, environment) => {
    expect(passedSockets(environment, 7)).toEqual([]);
  });

  it.each([
    ['a number that is none', { LISTEN_FDS: '-1' }],
    ['more than there can be', { LISTEN_FDS: '100000' }],
    ['descriptors that are not there', { LISTEN_FDS: '256' }],
  ])('%s is refused', (_what, environment) => {
    expect(() => passedSockets({ LISTEN_PID: '7', ...environment }, 7)).toThrow(
      expect.objectContaining({ code: 'sockets.passed' }),
    );
  });
});

describe('a passed socket', () => {
  const dhcp = { transport: 'udp', address: ipv4Any, port: 67, interface: 'eth1', descriptor: 3 } as const;
  const http = { transport: 'tcp', address: ipv4('10.11.0.1'), port: 80, descriptor: 4 } as const;

  it.each([
    [{ transport: 'udp', address: ipv4Any, port: 67, interface: 'eth1' } as const, 3],
    [{ transport: 'udp', address: ipv4Any, port: 67, interface: 'eth2' } as const, undefined],
    [{ transport: 'udp', address: ipv4Any, port: 67 } as const, undefined],
    [{ transport: 'tcp', address: ipv4('10.11.0.1'), port: 80, interface: undefined } as const, 4],
    [{ transport: 'udp', address: ipv4('10.11.0.1'), port: 80 } as const, undefined],
    [{ transport: 'tcp', address: ipv4('10.11.0.2'), port: 80 } as const, undefined],
  ])('is used only for an exactly matching endpoint: %j', (place, descriptor) => {
    registerPassedSockets([dhcp, http]);
    expect(claimPassedSocket(place)).toBe(descriptor);
  });

  it('can be claimed once; unclaimed sockets are listed', () => {
    registerPassedSockets([dhcp, http]);
    expect(unclaimedSockets()).toEqual(['udp 0.0.0.0:67 on eth1', 'tcp 10.11.0.1:80']);
    claimPassedSocket(http);
    expect(claimPassedSocket(http)).toBeUndefined();
    expect(unclaimedSockets()).toEqual(['udp 0.0.0.0:67 on eth1']);
  });
});
