// Tests `farm init` and `farm add-node`: allocated values, errors, and preservation of comments in farm.yaml.
import {
  chmodSync,
  chownSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { ipv4, mac } from '../../../src/base/addresses.ts';
import type { FarmError } from '../../../src/base/errors.ts';
import { loadFarm } from '../../../src/config/config.ts';
import { addNodes } from '../../../src/config/edit/add-nodes.ts';
import { initFarm } from '../../../src/config/edit/init-farm.ts';
import { isRoot } from '../../vfs/disk/fixture.ts';

function newFarm(): string {
  const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
  initFarm(directory, { name: 'lab', interface: 'eth1', address: '10.11.0.1/24' }, []);
  return directory;
}

function codeOf(action: () => unknown): string {
  try {
    action();
  } catch (error) {
    return `${(error as FarmError).code}: ${(error as FarmError).message}`;
  }
  throw new Error('accepted');
}

async function refusal(change: Promise<unknown>): Promise<string> {
  return change.then(
    () => 'accepted',
    (error: FarmError) => `${error.code}: ${error.message}`,
  );
}

describe('farm init', () => {
  it('creates a valid farm, and never overwrites one', () => {
    const directory = newFarm();
    expect(loadFarm(directory)).toMatchObject({ name: 'lab', domain: 'farm.lan', nodes: [] });
    expect(codeOf(() => initFarm(directory, {}, []))).toContain('farm.exists');
  });

  it.each(['007', '1e3', '0x10', '1-000', '12e30', 'true', 'null', '2026-01-02', '~', '1_000', '12:30'])(
    'preserves %s verbatim or refuses it',
    (word) => {
      const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
      const init = (name: string): unknown =>
        initFarm(directory, { name, domain: word, interface: word.replace(':', '.'), address: '10.11.0.1/24' }, []);
      if (!/^[\w-]+$/.test(word) || word.includes('_'))
        expect(codeOf(() => init(word))).toMatch(/^config.invalid: .*name: expected a host name/s);
      else {
        init(word);
        expect(loadFarm(directory)).toMatchObject({
          name: word,
          domain: word,
          networks: [{ link: { interface: word } }],
        });
      }
    },
  );

  it('proposes the interface that does not lead to the Internet, and says so', () => {
    const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
    const nics = [
      { name: 'eth0', addresses: [{ address: ipv4('192.168.1.5'), prefix: 24 }], hasDefaultRoute: true },
      { name: 'eth1', addresses: [{ address: ipv4('10.3.0.1'), prefix: 16 }], hasDefaultRoute: false },
    ];
    const { farm, proposals } = initFarm(directory, {}, nics);
    expect(farm.networks[0]).toMatchObject({
      link: { interface: 'eth1' },
      server: '10.3.0.1',
      subnet: { address: '10.3.0.0', prefix: 16 },
    });
    expect(proposals.join('\n')).toMatch(/eth1.*without the default route/);
  });

  it('prefers an unconfigured interface to the one with the default route', () => {
    const eth0 = { name: 'eth0', addresses: [{ address: ipv4('192.168.1.5'), prefix: 24 }], hasDefaultRoute: true };
    const spare = ['eth1', 'eth2'].map((name) => ({ name, addresses: [], hasDefaultRoute: false }));
    const chosen = (nics: Parameters<typeof initFarm>[2]): string | undefined =>
      initFarm(mkdtempSync(join(tmpdir(), 'farm-test-')), {}, nics).proposals.find((line) =>
        line.startsWith('interface'),
      );
    expect(chosen([eth0, ...spare])).toBe(
      'interface eth1: a NIC without the default route; there are others, for --interface: eth2',
    );
    expect(chosen([eth0])).toMatch(/^interface eth0: the only one here; it also leads to your other network/);
    expect(chosen([eth0, { ...eth0, name: 'eth3' }])).toMatch(/^interface eth0: all here have a default route/);
  });

  it('ignores link-local addresses', () => {
    const eth1 = { name: 'eth1', addresses: [{ address: ipv4('169.254.37.9'), prefix: 16 }], hasDefaultRoute: false };
    const eth2 = { ...eth1, name: 'eth2', addresses: [...eth1.addresses, { address: ipv4('10.3.0.1'), prefix: 16 }] };
    const proposals = (nics: Parameters<typeof initFarm>[2]) =>
      initFarm(mkdtempSync(join(tmpdir(), 'farm-test-')), {}, nics).proposals;
    expect(proposals([eth1])).toContain('address 10.11.0.1/24: eth1 has only a link-local one, which does not last');
    expect(proposals([eth1, eth2])).toContain('address 10.3.0.1/16: what eth2 has');
  });

  it('can be rerun, and keeps an intact key', () => {
    const directory = newFarm();
    const key = join(directory, 'state/key');
    const made = readFileSync(key, 'utf8');
    const again = (): string => {
      rmSync(join(directory, 'farm.yaml'));
      initFarm(directory, { name: 'lab', interface: 'eth2', address: '10.12.0.1/24' }, []);
      return readFileSync(key, 'utf8');
    };
    expect(again()).toBe(made);
    expect(loadFarm(directory).networks[0]?.server).toBe('10.12.0.1');
    for (const broken of ['', made.slice(0, 20)]) {
      writeFileSync(key, broken);
      expect(again()).toMatch(/^[0-9a-f]{64}\n$/);
    }
  });

  it('suggests a router that is not the server itself', () => {
    for (const [address, router] of [
      ['10.11.0.1/24', '10.11.0.254'],
      ['10.11.0.2/24', '10.11.0.1'],
    ] as const) {
      const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
      initFarm(directory, { name: 'lab', interface: 'eth1', address }, []);
      const path = join(directory, 'farm.yaml');
      writeFileSync(path, readFileSync(path, 'utf8').replace('# router:', 'router:'));
      expect(loadFarm(directory).networks[0]?.router).toBe(router);
    }
  });

  it('makes its key unreadable to other users', async () => {
    const { statSync } = await import('node:fs');
    expect(statSync(join(newFarm(), 'state', 'key')).mode & 0o777).toBe(0o600);
  });
});

describe('farm add-node', () => {
  it('takes the next free name, id and address', async () => {
    const directory = newFarm();
    await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }, { mac: mac('525400000002') }]);
    await addNodes(directory, [{ mac: mac('5254.0000.0003'), name: 'big', id: 9, address: ipv4('10.11.0.50') }]);
    const { added } = await addNodes(directory, [{ mac: mac('52-54-00-00-00-04') }]);
    expect(added.map(({ name, id, address }) => [name, id, address])).toEqual([['n3', 3, '10.11.0.12']]);
    expect(loadFarm(directory).nodes.map(({ name }) => name)).toEqual(['n1', 'n2', 'n3', 'big']);
  });

  it('keeps every comment and every other line of farm.yaml', async () => {
    const directory = newFarm();
    const path = join(directory, 'farm.yaml');
    writeFileSync(
      path,
      `${readFileSync(path, 'utf8').replace('nodes: {}', 'nodes: # ours\n  # the corner PC\n  corner: { id: 4, mac: "52:54:00:00:00:09", ip: 10.11.0.99 } # slow')}`,
    );
    const before = readFileSync(path, 'utf8');
    await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }]);
    const after = readFileSync(path, 'utf8');
    for (const line of before.split('\n')) expect(after.split('\n')).toContain(line);
    expect(after.split('\n').length).toBe(before.split('\n').length + 1);
    expect(existsSync(`${path}.lock`)).toBe(false);
  });

  it('adds nodes to `nodes` in any YAML style', async () => {
    for (const nodes of [
      'nodes: {}',
      'nodes:',
      'nodes: {} # none yet',
      'nodes: # none yet',
      '',
      'nodes: { a: { id: 5, mac: "52:54:00:00:00:09", ip: 10.11.0.99 } }',
      'nodes:\n    a:\n      id: 5\n      mac: "52:54:00:00:00:09"\n      ip: 10.11.0.99 # last',
    ]) {
      for (const ending of ['', '\n', '\n\n# the end\n']) {
        const directory = newFarm();
        const path = join(directory, 'farm.yaml');
        writeFileSync(path, readFileSync(path, 'utf8').replace('nodes: {}\n', nodes + ending));
        const known = loadFarm(directory).nodes.length;
        await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }, { mac: mac('52:54:00:00:00:02') }]);
        expect(loadFarm(directory).nodes).toHaveLength(known + 2);
        if (ending.includes('end')) expect(readFileSync(path, 'utf8')).toContain('# the end');
      }
    }
  });

  it('reports the node that already has a requested name, id, address or NIC', async () => {
    const directory = newFarm();
    await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }]);
    const taken = /node\.duplicate: .* belongs to n1 already \(id 1, 52:54:00:00:00:01, 10\.11\.0\.10\)/;
    expect(await refusal(addNodes(directory, [{ mac: mac('525400000001') }]))).toMatch(taken);
    const other = { mac: mac('52:54:00:00:00:02') };
    expect(await refusal(addNodes(directory, [{ ...other, name: 'n1' }]))).toMatch(taken);
    expect(await refusal(addNodes(directory, [{ ...other, name: 'All' }]))).toBe(
      'node.name: All is the word for all nodes in every command: choose another name',
    );
    expect(await refusal(addNodes(directory, [{ ...other, id: 1 }]))).toMatch(taken);
    expect(await refusal(addNodes(directory, [{ ...other, address: ipv4('10.11.0.10') }]))).toMatch(taken);
    expect(await refusal(addNodes(directory, [{ ...other, address: ipv4('10.99.0.10') }]))).toContain('node.address');
    expect(await refusal(addNodes(directory, [{ ...other, address: ipv4('10.11.0.1') }]))).toContain(
      "the server's own address",
    );
  });

  it('adds machines by a GUID, a client id or a relay port', async () => {
    const directory = newFarm();
    const uuid = '4c4c4544-0035-3010-8054-b4c04f4e4431';
    await addNodes(directory, [
      { uuid },
      { clientId: Buffer.from('marjorie') },
      { clientId: Buffer.from('0001', 'hex'), mac: mac('52:54:00:00:00:03') },
      { relayPort: { circuit: Buffer.from('eth0/"1"'), remote: Buffer.from([0, 1]), relay: ipv4('10.11.0.3') } },
    ]);
    expect(loadFarm(directory).nodes).toMatchObject([
      { name: 'n1', uuid },
      { name: 'n2', clientId: Buffer.from('marjorie') },
      { name: 'n3', clientId: Buffer.from([0, 1]), mac: '52:54:00:00:00:03' },
      { name: 'n4', relayPort: { circuit: Buffer.from('eth0/"1"'), remote: Buffer.from([0, 1]), relay: '10.11.0.3' } },
    ]);
    expect(await refusal(addNodes(directory, [{ uuid: '44454c4c-3500-1030-8054-b4c04f4e4431' }]))).toMatch(
      /node\.duplicate: GUID .* belongs to n1 already/,
    );
    expect(await refusal(addNodes(directory, [{}]))).toContain('node.identity');
  });

  it('takes the address from the named network, outside its dynamic range', async () => {
    const directory = newFarm();
    const path = join(directory, 'farm.yaml');
    const networks =
      '  two: { via: main, address: 10.12.0.0/24, range: 10.12.0.1-10.12.0.9, router: 10.12.0.1, dynamic: 10.12.0.20-10.12.0.30 }\n\nprofiles:';
    writeFileSync(path, readFileSync(path, 'utf8').replace('\nprofiles:', networks));
    expect((await addNodes(directory, [{ mac: mac('52:54:00:00:00:01'), network: 'two' }])).added).toMatchObject([
      { name: 'n1', address: '10.12.0.2' },
    ]);
    expect(await refusal(addNodes(directory, [{ mac: mac('52:54:00:00:00:02'), network: 'too' }]))).toContain(
      'there is no network too (did you mean two?)',
    );
    const dynamic = { mac: mac('52:54:00:00:00:02'), address: ipv4('10.12.0.25') };
    expect(await refusal(addNodes(directory, [dynamic]))).toContain('is inside `dynamic` of network two');
  });

  it('does not pick an address that some clients reject', async () => {
    const directory = newFarm();
    const path = join(directory, 'farm.yaml');
    const wide = '  wide: { via: main, address: 10.12.0.0/16, range: 10.12.0.254-10.12.1.9 }\n\nprofiles:';
    writeFileSync(path, readFileSync(path, 'utf8').replace('\nprofiles:', wide));
    const machines = [1, 2, 3].map((nic) => ({
      mac: mac(`52:54:00:00:00:0${nic}`),
      network: 'wide',
      ...(nic === 3 ? { address: ipv4('10.12.0.255') } : {}),
    }));
    expect((await addNodes(directory, machines)).added.map(({ address }) => address)).toEqual([
      '10.12.0.254',
      '10.12.1.1',
      '10.12.0.255',
    ]);
  });

  it('avoids names that differ from another node’s only in case', async () => {
    const directory = newFarm();
    await addNodes(directory, [{ mac: mac('52:54:00:00:00:01'), name: 'N2', id: 7 }]);
    const { added } = await addNodes(directory, [{ mac: mac('52:54:00:00:00:02') }, { mac: mac('52:54:00:00:00:03') }]);
    expect(added.map(({ name, id }) => [name, id])).toEqual([
      ['n1', 1],
      ['n3', 2],
    ]);
  });

  it("reports a former node's files if its name is explicitly reused", async () => {
    const directory = newFarm();
    mkdirSync(join(directory, 'state/private/n1'), { recursive: true });
    expect((await addNodes(directory, [{ mac: mac('52:54:00:00:00:01'), name: 'n1' }])).inheriting).toEqual(['n1']);
  });

  it('skips names that still have files from a former node', async () => {
    const directory = newFarm();
    mkdirSync(join(directory, 'state/private/n1'), { recursive: true });
    const { added, inheriting } = await addNodes(directory, [
      { mac: mac('52:54:00:00:00:01') },
      { mac: mac('52:54:00:00:00:02') },
    ]);
    expect(inheriting).toEqual([]);
    expect(added.map(({ name, id }) => [name, id])).toEqual([
      ['n2', 1],
      ['n3', 2],
    ]);
  });

  it('keeps the mode, the owner and the symlink of farm.yaml', async () => {
    const directory = newFarm();
    const path = join(directory, 'farm.yaml');
    const real = join(directory, 'kept.yaml');
    renameSync(path, real);
    symlinkSync('kept.yaml', path);
    if (isRoot) chownSync(real, 1234, 1235);
    chmodSync(real, 0o660);
    const { uid, gid, mode } = statSync(real);
    await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }]);
    expect(readlinkSync(path)).toBe('kept.yaml');
    expect(loadFarm(directory).nodes).toHaveLength(1);
    expect(statSync(real)).toMatchObject({ uid, gid, mode });
  });

  it('adds all or none', async () => {
    const directory = newFarm();
    const before = readFileSync(join(directory, 'farm.yaml'), 'utf8');
    await refusal(addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }, { mac: mac('52:54:00:00:00:01') }]));
    expect(readFileSync(join(directory, 'farm.yaml'), 'utf8')).toBe(before);
  });

  it('allocates an avoided address only to another machine, or when no other is free', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
    const range = '10.11.0.10-10.11.0.13';
    initFarm(directory, { name: 'lab', interface: 'eth1', address: '10.11.0.1/24', range }, []);
    const avoided = new Set(['10.11.0.10', '10.11.0.11'].map(ipv4));
    const { added } = await addNodes(directory, [
      { mac: mac('52:54:00:00:00:01'), avoided },
      { mac: mac('52:54:00:00:00:02') },
      { mac: mac('52:54:00:00:00:03'), avoided },
      { mac: mac('52:54:00:00:00:04'), avoided },
    ]);
    expect(added.map(({ address }) => address)).toEqual(['10.11.0.12', '10.11.0.10', '10.11.0.13', '10.11.0.11']);
  });

  it('refuses a machine if no address is free', async () => {
    const directory = mkdtempSync(join(tmpdir(), 'farm-test-'));
    initFarm(
      directory,
      { name: 'lab', interface: 'eth1', address: '10.11.0.1/24', range: '10.11.0.10-10.11.0.10' },
      [],
    );
    await addNodes(directory, [{ mac: mac('52:54:00:00:00:01') }]);
    expect(await refusal(addNodes(directory, [{ mac: mac('52:54:00:00:00:02') }]))).toMatch(
      /node\.full: no address is free in main 10\.11\.0\.10-10\.11\.0\.10/,
    );
  });
});
