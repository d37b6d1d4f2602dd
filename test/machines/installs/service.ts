// Tests the Debian package under systemd on Debian 13: start, stop, crash and socket activation, checked with udhcpc.
// The network is internal: a server interface, and a client interface in a namespace.
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import type { FreshServer } from '../../support/fresh-debian.ts';

let server: FreshServer;

/** `start` returns a server that runs systemd and has the package in /srv/packages. */
export function serviceWorks(start: () => Promise<FreshServer>): void {
  beforeAll(async () => {
    server = await start();
    copyFileSync('/bin/busybox', join(server.srv, 'busybox'));
    await server.run(
      'until [ -S /run/systemd/private ]; do sleep 0.1; done; systemctl is-system-running --wait || true',
    );
    await server.run(
      `cat > /root/bound <<'END'
#!/bin/sh
[ "$1" = bound ] && echo "$ip from $serverid"
exit 0
END
     chmod 755 /root/bound
     ip netns add client
     ip link add farm0 type veth peer name c0 netns client
     ip -n client link set c0 address 52:54:00:11:00:01 up
     ip link set farm0 up
     ip addr add 10.44.0.1/24 dev farm0`,
    );
  });
  // The tests start the service more often than systemd's rate limit allows.
  beforeEach(async () => {
    await server.run('systemctl reset-failed');
  });
  afterAll(() => server?.end());

  describe('the packaged service', packagedService);
  describe('the units of farm unit', generatedUnits);
}

/** Returns the lease that the client in the namespace gets. */
async function leased(nic = 'c0'): Promise<string> {
  return server.run(
    `ip netns exec client /srv/busybox udhcpc -i ${nic} -n -q -f -t 30 -T 2 -s /root/bound 2>/dev/null`,
  );
}

async function shown(...names: readonly string[]): Promise<readonly string[]> {
  const text = await server.run(`systemctl show farm -p ${names.join(',')}`);
  const values = new Map(
    text.split('\n').map((line) => [line.slice(0, line.indexOf('=')), line.slice(line.indexOf('=') + 1)]),
  );
  return names.map((name) => values.get(name) ?? '');
}

/** Waits until the service meets `condition`. */
async function until(condition: string): Promise<void> {
  await server.run(
    `(i=0; until ${condition}; do i=$((i+1)); [ $i -lt 100 ] || { journalctl -u farm -n 30 --no-pager | cut -c1-250; exit 1; }; sleep 1; done)`,
  );
}

function packagedService(): void {
  it('is installed but not started, and reports a missing farm', async () => {
    expect(
      await server.run('cat /proc/1/comm; dpkg -i packages/farm_*.deb >/root/dpkg 2>&1; dpkg -s farm | grep ^Status'),
    ).toBe('systemd\nStatus: install ok installed');
    expect(
      await server.run(
        'systemd-analyze verify /usr/lib/systemd/system/farm.service 2>&1 | grep farm | grep -v "man farm" || true',
      ),
    ).toBe('');
    expect(await shown('LoadState', 'ActiveState')).toEqual(['loaded', 'inactive']);
    expect(await server.run('systemctl start farm 2>&1 || systemctl status farm | cat')).toMatch(/[Aa]ssert/);
  });

  it('counts as started only once it responds', async () => {
    await server.run(
      `farm init /srv/farm --name lab --interface farm0 --address 10.44.0.1/24 --range 10.44.0.10-10.44.0.99 >/dev/null
       sed -i 's/^nodes:.*/nodes:/; /^ *shared:/d' /srv/farm/farm.yaml
       echo '  n1: { id: 1, mac: "52:54:00:11:00:01", ip: 10.44.0.10 }' >> /srv/farm/farm.yaml`,
    );
    await server.run('systemctl start farm || { journalctl -u farm -n 40 --no-pager; false; }');
    expect(await leased()).toBe('10.44.0.10 from 10.44.0.1');
    expect(await shown('ActiveState', 'SubState', 'NRestarts')).toEqual(['active', 'running', '0']);
    expect(await server.run('systemctl status farm | cat')).toMatch(/Status: "ready, on \d+ sockets"/);
  });

  it('follows farm.yaml without a restart', async () => {
    const before = await shown('MainPID');
    await server.run(
      `ip netns exec client ip link set c0 down
       ip netns exec client ip link set c0 address 52:54:00:11:00:02 up
       echo '  n2: { id: 2, mac: "52:54:00:11:00:02", ip: 10.44.0.77 }' >> /srv/farm/farm.yaml`,
    );
    expect(await leased()).toBe('10.44.0.77 from 10.44.0.1');
    expect(await shown('MainPID')).toEqual(before);
  });

  it('keeps running through an upgrade, with its old files', async () => {
    const [pid] = await shown('MainPID');
    const page = 'usr/share/farm/dist/page/files/index.html';
    expect(await server.run(`echo old >/${page}; dpkg -i packages/farm_*.deb`)).toContain(
      'Run: systemctl restart farm\n',
    );
    expect(await shown('MainPID')).toEqual([pid]);
    expect(await server.run(`cat /proc/${pid}/root/${page}; dpkg --verify farm | grep -v ^missing || true`)).toBe(
      'old',
    );
  });

  it('restarts after a kill and on request', async () => {
    const [first] = await shown('MainPID');
    await server.run(`kill -KILL ${first}`);
    await until(`[ "$(systemctl show farm -p NRestarts --value)" -ge 1 ] && systemctl -q is-active farm`);
    expect(await leased()).toBe('10.44.0.77 from 10.44.0.1');
    // Its children exited too; systemd waits for all of them before restarting.
    expect(await server.run(`journalctl -u farm -o cat | grep -c 'timed out\\|Killing process' || true`)).toBe('0');
    const [second, restarts] = await shown('MainPID', 'NRestarts');
    expect(restarts).toBe('1');
    await server.run('systemctl restart farm');
    const [third, state] = await shown('MainPID', 'ActiveState');
    expect(new Set([first, second, third]).size).toBe(3);
    expect(state).toBe('active');
    await server.run('systemctl stop farm');
    expect(await shown('ActiveState', 'Result')).toEqual(['inactive', 'success']);
    expect(await server.run('ss -Hlun sport = :67; ss -Hltn sport = :2049')).toBe('');
  });
}

function generatedUnits(): void {
  it('run the server as a user with the required capabilities', async () => {
    await server.run(
      `useradd --system farm; chown -R farm: /srv/farm
       farm -C /srv/farm unit --user farm > /etc/systemd/system/farm.service
       systemctl daemon-reload
       systemctl start farm || { journalctl -u farm -n 40 --no-pager; false; }`,
    );
    expect(await server.run('ps -o user= -p $(systemctl show farm -p MainPID --value)')).toBe('farm');
    expect(await leased()).toBe('10.44.0.77 from 10.44.0.1');
    await server.run('systemctl stop farm');
  });

  it('socket-activate an unprivileged server on the first packet', async () => {
    await server.run(
      `systemctl start rpcbind.socket
       farm -C /srv/farm unit --sockets --out /etc/systemd/system >/dev/null
       systemctl enable --now farm.socket farm-portmap.socket farm-dhcp-main.socket 2>/dev/null || true`,
    );
    // rpcbind holds port 111; the other sockets still work.
    const states = 'systemctl is-active farm.socket farm-portmap.socket farm-dhcp-main.socket || true';
    expect(await server.run(states)).toBe('active\nfailed\nactive');
    expect(
      await server.run(`systemctl stop rpcbind.socket rpcbind.service; systemctl start farm-portmap.socket; ${states}`),
    ).toBe('active\nactive\nactive');
    expect(
      await server.run(
        'systemd-analyze verify /etc/systemd/system/farm*.service /etc/systemd/system/farm*.socket 2>&1 | grep farm || true',
      ),
    ).toBe('');
    expect(await shown('ActiveState')).toEqual(['inactive']);
    expect(await leased()).toBe('10.44.0.77 from 10.44.0.1');
    await until('systemctl -q is-active farm');
    const CAP_NET_RAW = 13;
    const CAP_NET_ADMIN = 12;
    const CAP_NET_BIND_SERVICE = 10;
    /** The capabilities of a sealed farm's server, which makes its tunnels itself. */
    const sealedCapabilities = 2 ** CAP_NET_RAW + 2 ** CAP_NET_ADMIN + 2 ** CAP_NET_BIND_SERVICE;
    expect(
      await server.run(
        'pid=$(systemctl show farm -p MainPID --value); ps -o user= -p $pid; grep CapEff /proc/$pid/status',
      ),
    ).toBe(`farm\nCapEff:\t${sealedCapabilities.toString(16).padStart(16, '0')}`);
  });

  it('stop when the package is removed, leaving the farm', async () => {
    await server.run(
      "systemctl stop 'farm*.socket'; rm /etc/systemd/system/farm.service; systemctl daemon-reload; dpkg -r farm >/root/dpkg 2>&1 || { cat /root/dpkg; false; }",
    );
    expect(
      await server.run(
        'systemctl is-active farm || true; ls /usr/bin/farm 2>/dev/null | wc -l; ls /srv/farm/farm.yaml',
      ),
    ).toBe('inactive\n0\n/srv/farm/farm.yaml');
  });
}
