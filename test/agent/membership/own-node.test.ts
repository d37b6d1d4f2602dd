// Tests how a machine finds itself in the map: by options, boot settings or any of its addresses. Uses loopback, which
// every machine has.
import { networkInterfaces } from 'node:os';
import { describe, expect, test } from 'vitest';
import { identifySelf, localNetworks } from '../../../src/agent/membership/own-node.ts';
import { readSettings } from '../../../src/agent/settings/settings.ts';
import { ipv4, parseIpv4 } from '../../../src/base/addresses.ts';
import { parseMap } from '../../../src/cluster/map/map.ts';
import { expandMap } from '../../../src/cluster/map/nodes.ts';
import { needs } from '../../support/needs.ts';

const [outside] = Object.values(networkInterfaces()).flatMap((infos) =>
  (infos ?? []).flatMap(({ family, address }) => (family === 'IPv4' && !address.startsWith('127.') ? [address] : [])),
);
const none = ['--boot-env', '/nonexistent', '--server', '127.0.0.1'];

function map(text: string) {
  return expandMap(parseMap(text).entries, new Map());
}

describe('this machine', () => {
  test('is identified by --interface', () => {
    expect(identifySelf(map('4 127.0.0.1 1'), readSettings([...none, '--interface', 'lo']), 'map')).toEqual({
      id: 4,
      address: '127.0.0.1',
    });
  });

  test('matches no node on an interface without an address', () => {
    expect(() => identifySelf(map('4 127.0.0.1 1'), readSettings([...none, '--interface', 'eth77']), 'map')).toThrow(
      expect.objectContaining({ code: 'interface.absent', message: 'the interface eth77 has no IPv4 address' }),
    );
  });

  test('is identified by --address, even if that address is not local', () => {
    expect(identifySelf(map('4 192.0.2.4 1'), readSettings([...none, '--address', '192.0.2.4']), 'map')).toEqual({
      id: 4,
      address: '192.0.2.4',
    });
  });

  test('sends from an alias if the main address of its node is on another machine', () => {
    expect(
      identifySelf(map('4 192.0.2.4 1\n4 127.0.0.1 ALIAS'), readSettings([...none, '--interface', 'lo']), 'map'),
    ).toEqual({ id: 4, address: '127.0.0.1' });
  });

  test('is the node named at boot if that is in the map, or else is identified by any of its addresses', () => {
    const settings = { ...readSettings(none), booted: { interface: 'eth77', address: ipv4('127.0.0.1') } };
    expect(identifySelf(map('4 127.0.0.1 1'), settings, 'map')).toEqual({ id: 4, address: '127.0.0.1' });
    const renamed = { ...settings, booted: { interface: 'lo', address: parseIpv4('192.0.2.9') } };
    expect(identifySelf(map('4 127.0.0.1 1'), renamed, 'map')).toEqual({ id: 4, address: '127.0.0.1' });
  });

  test('is found by its network address if nothing was configured', needs('nic'), () => {
    expect(identifySelf(map(`9 ${outside} 1`), readSettings(none), 'map')).toEqual({ id: 9, address: outside });
  });

  test('is in the network of its loopback interface', () => {
    expect(localNetworks()).toContainEqual({ address: '127.0.0.1', prefix: 8 });
  });
});
