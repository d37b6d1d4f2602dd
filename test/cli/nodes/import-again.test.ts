// Tests importing a list of machines that are already nodes.
import { readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { beforeEach, describe, expect, it } from 'vitest';
import { importFarm } from './import-farm.ts';

const lab = importFarm();
const table = (...rows: readonly string[]): string => ['name,mac,ip,tags', ...rows].join('\n');
const ada = 'ada,020000000001,10.0.0.1,left';
const bob = 'bob,020000000002,10.0.0.2,';
beforeEach(async () => {
  await lab.take(table(ada, bob));
});

describe('importing again', () => {
  it.each([
    ['the same list', table(ada, bob)],
    ['a list with fewer values', '020000000001\n020000000002\n'],
  ])('%s changes nothing', async (_name, list) => {
    await lab.node('set', 'ada', 'boot=local', 'mac=020000000001,020000000009');
    const before = lab.text();
    expect(await lab.take(list)).toBe('unchanged: ada,bob\n');
    expect(lab.text()).toBe(before);
  });

  it.each(['csv', 'yaml', 'json'])('an export as %s changes nothing', async (format) => {
    await lab.node('set', 'ada', 'vars={ seat: 007 }', 'client_id=text:ada', 'relay_port={ circuit: p1 }');
    expect(await lab.take(await lab.node('export', '--format', format))).toBe('unchanged: ada,bob\n');
  });

  it('updates values, adds machines, reports both, and preserves comments and other nodes', async () => {
    lab.write('farm.yaml', lab.text().replace('[left] }', '[left] } # loud'));
    expect(await lab.take(table('eve,020000000003,10.0.0.1,', 'ada,020000000001,10.0.0.7,right 007'))).toBe(
      'ada: ip 10.0.0.1 -> 10.0.0.7, tags [left] -> [right, 007]\neve  id 3  10.0.0.1  02:00:00:00:00:03\n',
    );
    expect(lab.nodes()).toEqual(['ada 01 10.0.0.7 right 007', 'bob 02 10.0.0.2', 'eve 03 10.0.0.1']);
    expect(lab.text()).toContain('# loud');
  });

  it("updates a node's additional keys", async () => {
    expect(await lab.take('nodes:\n  ada: { mac: "020000000001", boot: local }\n')).toBe('ada: boot (none) -> local\n');
  });

  it('lets two nodes swap addresses', async () => {
    await lab.take(table('ada,020000000001,10.0.0.2,', 'bob,020000000002,10.0.0.1,'));
    expect(lab.nodes()).toEqual(['ada 01 10.0.0.2 left', 'bob 02 10.0.0.1']);
  });

  it('accepts a new NIC for a known name and address, but not for a name alone', async () => {
    expect(await lab.take(table('ada,020000000007,10.0.0.1,'))).toBe(
      'ada: mac 02:00:00:00:00:01 -> 02:00:00:00:00:07\n',
    );
    await expect(lab.take(table('ada,020000000008,,'))).rejects.toThrow('list:2: ada: name ada belongs to ada already');
  });

  it('does not reassign the address of a node whose change is skipped', async () => {
    const output = await lab.take(
      table('ada,020000000001,192.0.2.1,', 'bob,020000000002,10.0.0.1,', 'eve,020000000003,,'),
      '--skip',
    );
    expect(output).toMatch(/list:2: ada: 192\.0\.2\.1 is in none.*\n.*list:3: bob: address 10\.0\.0\.1 belongs to ada/);
    expect(lab.nodes()).toEqual(['ada 01 10.0.0.1 left', 'bob 02 10.0.0.2', 'eve 03 10.0.9.1']);
  });

  it('moves the files and seats of nodes that swap names, except in a dry run', async () => {
    const [path] = ['ada', 'bob'].map((name) => lab.write(`state/private/${name}/journal`, name));
    lab.write('room.txt', 'ada . bob # ada is loud\n');
    const list = table('bob,020000000001,,', 'ada,020000000002,,');
    await lab.take(list, '--dry-run');
    expect(readFileSync(path ?? '', 'utf8')).toBe('ada');
    expect(await lab.take(list)).toBe('ada: name ada -> bob\nbob: name bob -> ada\n');
    expect(readFileSync(path ?? '', 'utf8')).toBe('bob');
    expect(readFileSync(lab.path('room.txt'), 'utf8')).toBe('bob  .    ada  # ada is loud\n');
  });

  it('does not rename a node whose files are in use by a running server', async () => {
    lab.write('state/private/ada/journal', '');
    const server = createServer();
    await new Promise<void>((resolve) => server.listen(lab.path('state/control.sock'), resolve));
    await expect(lab.take(table('eve,020000000001,,'))).rejects.toThrow('list:2: eve: the running server is using');
    await new Promise((resolve) => server.close(resolve));
  });
});
