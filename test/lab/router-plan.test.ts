import { describe, expect, it } from 'vitest';
import { type Cidr, type Ipv4, ipv4Number, parseCidr } from '../../src/base/addresses.ts';
import { planRouter } from '../../src/lab/router-plan.ts';

const cidr = (text: string) => parseCidr(text) as Cidr;

describe("a lab's router", () => {
  it.each([
    ['10.11.0.1/24', '10.11.0.254', '10.11.0.128', '10.11.0.254'],
    ['192.168.1.200/24', '192.168.1.254', '192.168.1.1', '192.168.1.127'],
    ['192.168.1.254/24', '192.168.1.1', '192.168.1.1', '192.168.1.127'],
    ['10.0.0.1/28', '10.0.0.14', '10.0.0.8', '10.0.0.14'],
  ])('beside the server %s is %s, and leases %s to %s', (server, address, first, last) => {
    expect(planRouter(cidr(server))).toMatchObject({ address, pool: { first, last } });
  });

  it("never leases the server's address", () => {
    for (let host = 1; host < 255; host++) {
      const server = cidr(`10.11.0.${host}/24`);
      const { pool } = planRouter(server);
      const own = ipv4Number(server.address);
      expect(own < ipv4Number(pool.first) || own > ipv4Number(pool.last), server.address).toBe(true);
    }
  });

  it('takes the address that farm.yaml names', () => {
    expect(planRouter(cidr('10.11.0.1/24'), '10.11.0.2' as Ipv4).address).toBe('10.11.0.2');
  });

  it('is refused in a tiny network, and where the server is the router', () => {
    expect(() => planRouter(cidr('10.0.0.1/29'))).toThrow('no room for a router');
    expect(() => planRouter(cidr('10.0.0.1/24'), '10.0.0.1' as Ipv4)).toThrow('the server is the router');
  });
});
