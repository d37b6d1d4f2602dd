// Tests which requests for overlay.tar get a node's secrets.
import { beforeEach, describe, expect, it } from 'vitest';
import type { DhcpExchange } from '../../../src/dhcp/exchange.ts';
import { OverlayAccess } from '../../../src/farm/machines/overlay-access.ts';

let now: number;
let access: OverlayAccess;

beforeEach(() => {
  now = 1_000_000;
  access = new OverlayAccess({ now: () => now });
});

function request(vendorClass: string, relay?: string): DhcpExchange {
  return { client: { vendorClass }, host: { name: 'n1' }, relay } as DhcpExchange;
}

describe('where farm answers DHCP itself', () => {
  const n1 = { name: 'n1', network: { dhcp: 'full', link: { kind: 'direct' } } } as const;

  it.each(['farm-initramfs', 'farm-medium'])('each DHCP exchange of %s is good for one request', (vendorClass) => {
    for (let attempt = 0; attempt < 2; attempt++) {
      access.noteDhcp(request(vendorClass), 68);
      expect(access.grant({ ...n1, name: 'n2' })).toBe(false);
      expect([access.grant(n1), access.wasGranted('n1')]).toEqual([true, true]);
      expect([access.grant(n1), access.wasGranted('n1')]).toEqual([false, false]);
    }
  });

  it.each([
    ['from an unprivileged port', request('farm-initramfs'), 1024],
    ['through a relay agent', request('farm-initramfs', '10.12.0.1'), 67],
    ['of another DHCP client', request('dhcpcd-10'), 68],
  ])('a request %s begins no boot', (_, exchange, port) => {
    access.noteDhcp(exchange, port);
    now += 3_600_000;
    expect(access.grant(n1)).toBe(false);
  });

  it('a node that has started its root gets nothing, although it never fetched the overlay', () => {
    access.noteDhcp(request('farm-initramfs'), 68);
    access.noteRunning('n1');
    expect(access.grant(n1)).toBe(false);
  });
});

describe.each([
  ['with proxy DHCP', { dhcp: 'proxy', link: { kind: 'direct' } }],
  ['without DHCP', { dhcp: 'off', link: { kind: 'direct' } }],
] as const)('%s', (_, network) => {
  const n1 = { name: 'n1', network };

  it('a node gets the secrets only after 20 s without a report, counted from the start of the server at the earliest', () => {
    expect(access.grant(n1)).toBe(false);
    now += 15_000;
    access.noteRunning('n1');
    now += 20_000;
    expect(access.grant(n1)).toBe(false);
    now += 1;
    expect([access.grant(n1), access.grant(n1)]).toEqual([true, false]);
  });
});
