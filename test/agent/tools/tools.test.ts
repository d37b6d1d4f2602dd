// Tests the tools' stdout, stderr, exit status and effects on /hpc. Golden file: test/golden/tools.txt.
import { readFileSync, writeFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import { allNodes, openHpc } from '../../../src/agent/tools/hpc.ts';
import { migrate } from '../../../src/agent/tools/migrate.ts';
import { mosctl } from '../../../src/agent/tools/mosctl.ts';
import { mosmon, viewOf } from '../../../src/agent/tools/mosmon.ts';
import { formatProcessTable, mps } from '../../../src/agent/tools/mps.ts';
import { withNodes } from '../../../src/agent/tools/mtop.ts';
import { setpe } from '../../../src/agent/tools/setpe.ts';
import { showmap } from '../../../src/agent/tools/showmap.ts';
import type { Tool } from '../../../src/agent/tools/tool.ts';
import { hpcNode } from '../../support/hpc-cluster.ts';
import { local, type ToolWorld, toolEnvironment } from '../../support/hpc-tools.ts';

const goldenPath = new URL('../../golden/tools.txt', import.meta.url);
const tools: Readonly<Record<string, Tool>> = { setpe, showmap, mosctl, mosmon, migrate };

let environment: ToolWorld;
beforeEach(() => {
  environment = toolEnvironment();
});

/** Runs a command line and returns the transcript. */
async function session(line: string, at: ToolWorld = environment): Promise<string> {
  const [name = '', ...args] = line.split(' ');
  const { status, out, complaint: errorText } = await at.run(tools[name]!, ...args);
  return `$ ${line}\n${out}${errorText}${status === 0 ? '' : `status ${status}\n`}`;
}

const goodMap = '# ours\n1 10.11.0.11 1\n2 10.11.0.12 2\n';

const lines: readonly string[] = [
  'setpe',
  'setpe -r',
  'setpe -r -f -',
  'setpe -c -f /etc/openmosix.map',
  'setpe -c -f /etc/wrong.map',
  'setpe -c -f /etc/others.map',
  'setpe -w -f /etc/others.map',
  'setpe -w -p 7 -f /etc/openmosix.map',
  'setpe -w -p 2 -f /etc/openmosix.map',
  'setpe -w -f /etc/none.map',
  'setpe -w -r',
  'setpe -g 3',
  'setpe -n atm -w',
  'showmap',
  'showmap all',
  'mosctl',
  'mosctl dance',
  'mosctl whois',
  'mosctl whois 3',
  'mosctl whois 10.11.0.12',
  'mosctl whois N5',
  'mosctl whois 77',
  'mosctl getload',
  'mosctl getload 2',
  'mosctl getload 5',
  'mosctl getspeed 2',
  'mosctl getutil 2',
  'mosctl getmem 3',
  'mosctl getfree 3',
  'mosctl status',
  'mosctl status 3',
  'mosctl status 5',
  'mosctl isup 2',
  'mosctl isup 5',
  'mosctl getyard',
  'mosctl setyard this',
  'mosctl gettune',
  'mosctl getdecay',
  'mosctl setdecay 5 975 926',
  'mosctl expel',
  'mosctl bring',
  'mosctl setspeed fast',
  'mosctl stay now',
  'mosmon -h',
  'mosmon -x',
  'migrate 1',
  'migrate 1 home',
  'migrate 1 2',
  'migrate 1 99',
  'migrate 9999999999 home',
];

function described(): ToolWorld {
  const made = toolEnvironment();
  made.files.set('/etc/openmosix.map', goodMap);
  made.files.set('/etc/wrong.map', '1 10.11.0.11\n');
  made.files.set('/etc/others.map', '4 10.11.0.14 2\n');
  return made;
}

describe('the tools', async () => {
  const sessions = await Promise.all(lines.map((line) => session(line, described())));

  test('match test/golden/tools.txt', () => {
    const text = sessions.join('\n');
    if (process.env['UPDATE_GOLDEN'] !== undefined) writeFileSync(goldenPath, text);
    expect(text).toBe(readFileSync(goldenPath, 'utf8'));
  });
});

describe('setpe', () => {
  test('-w and -W load the table into the agent from a file or stdin', async () => {
    for (const [option, file] of [
      ['-w', '/etc/openmosix.map'],
      ['-W', '-'],
    ] as const) {
      environment = toolEnvironment();
      environment.files.set(file, goodMap);
      expect(await environment.run(setpe, option, '-f', file)).toEqual({ status: 0, out: '', complaint: '' });
      expect(environment.cluster.text).toBe('1 10.11.0.11 3\n');
    }
  });

  test('accepts attached values and combined flags', async () => {
    environment.files.set('/etc/mosix.map', goodMap);
    expect(await environment.run(setpe, '-wp1', '-f/etc/mosix.map')).toEqual({ status: 0, out: '', complaint: '' });
    expect(environment.cluster.text).toBe('1 10.11.0.11 3\n');
  });

  test('-c changes nothing', async () => {
    const before = environment.cluster.text;
    environment.files.set('-', goodMap);
    expect((await environment.run(setpe, '-w', '-c')).status).toBe(0);
    expect(environment.cluster.text).toBe(before);
  });

  test('-r -f writes a table that -w accepts', async () => {
    await environment.run(setpe, '-r', '-f', '/tmp/map');
    expect(environment.files.get('/tmp/map')).toBe(environment.cluster.text);
    expect((await environment.run(setpe, '-w', '-f', '/tmp/map')).status).toBe(0);
  });

  test('-off clears the map; -g sets the gateways, with or without a table', async () => {
    await environment.run(setpe, '-g', '2');
    expect(environment.cluster.gatewayCount).toBe(2);
    environment.files.set('-', goodMap);
    await environment.run(setpe, '-w', '-g', '1');
    expect([environment.cluster.gatewayCount, environment.cluster.text]).toEqual([1, '1 10.11.0.11 3\n']);
    expect((await environment.run(setpe, '-off')).status).toBe(0);
    expect(environment.cluster.text).toBe('');
    expect((await environment.run(mosctl, 'whois')).complaint).toContain('this node is not configured');
  });

  test('identifies this machine by its interfaces if /etc/hosts maps its name to 127.0.0.1, and reports that', async () => {
    environment.files.set('/etc/hosts', '127.0.0.1 localhost n1\n');
    environment.files.set('-', goodMap);
    const said = await environment.run(setpe, '-w');
    expect(said).toEqual({
      status: 0,
      out: '',
      complaint: 'setpe: note: n1 is 127.0.0.1 in /etc/hosts; took 10.11.0.11 of an interface instead\n',
    });
    expect(environment.cluster.text).toBe('1 10.11.0.11 3\n');
  });

  test("prints openMosix's message, the interfaces and a hint if the table has no local address", async () => {
    environment.files.set('/etc/hosts', '127.0.1.1 n1\n');
    environment.addresses = [local('lo', '127.0.0.1'), local('eth0', '192.168.1.5'), local('eth1', '10.9.0.5')];
    environment.files.set('-', goodMap);
    expect((await environment.run(setpe, '-w')).complaint).toBe(
      'the supplied table is well-formed, but my IP address (127.0.1.1) is not there; this machine has: lo 127.0.0.1, eth0 192.168.1.5, eth1 10.9.0.5\n' +
        '  In /etc/hosts, move n1 from the line of 127.0.1.1 to one with its network address, or add a line to the table: "ID ADDRESS 1"\n',
    );
  });

  test('warns of entries that are allowed but probably wrong', async () => {
    environment.files.set('-', `${goodMap}9 127.0.0.1 1\n`);
    expect((await environment.run(setpe, '-c')).complaint).toBe(
      'setpe: warning: standard input line 4: 127.0.0.1 can be reached from its own machine only\n',
    );
  });
});

describe('mosctl', () => {
  test.each([
    ['stay', 'stay', true],
    ['nostay', 'stay', false],
    ['-stay', 'stay', false],
    ['lstay', 'lstay', true],
    ['nolstay', 'lstay', false],
    ['block', 'block', true],
    ['noblock', 'block', false],
    ['quiet', 'quiet', true],
    ['noquiet', 'quiet', false],
    ['nomfs', 'nomfs', true],
    ['mfs', 'nomfs', false],
  ] as const)('%s sets %s to %s silently', async (command, flag, on) => {
    environment.cluster.setFlag(flag, !on);
    expect(await environment.run(mosctl, command)).toEqual({ status: 0, out: '', complaint: '' });
    expect(environment.cluster.self().flags[flag]).toBe(on);
  });

  test('setspeed sets the speed that the cluster sees', async () => {
    expect((await environment.run(mosctl, 'setspeed', '00500')).status).toBe(0);
    expect(await session('mosctl getspeed')).toBe('$ mosctl getspeed\n500\n');
  });

  test('expel waits until the last guest has gone', async () => {
    let guests = 12; // one guest leaves per poll
    let asked = false;
    const expel = () => {
      asked = true;
    };
    const self = () => {
      if (asked && guests > 0) guests -= 1;
      return { ...hpcNode(1), guests };
    };
    Object.assign(environment.cluster, { expel, self });
    environment.maxPauses = 20;
    const { status, out } = await environment.run(mosctl, 'expel');
    expect([asked, guests, status]).toEqual([true, 0, 0]);
    expect(out).toMatch(/^\d+ guests are leaving\n/);
  });

  test('expel exits with 1 if interrupted', async () => {
    Object.assign(environment.cluster, { expel: () => {} });
    environment.cluster.change(1, { guests: 1 });
    environment.maxPauses = 2;
    expect((await environment.run(mosctl, 'expel')).status).toBe(1);
  });

  test('exits with a message for arbitrary arguments', async () => {
    const word = fc.oneof(
      fc.constantFrom(
        'status',
        'getload',
        'whois',
        'setspeed',
        'isup',
        '1',
        '0',
        '10.11.0.12',
        '__proto__',
        'constructor',
        '',
      ),
      fc.string({ maxLength: 8 }),
    );
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 3 }), async (words) => {
        const { status, out, complaint: errorText } = await environment.run(mosctl, ...words);
        expect([0, 1, 2]).toContain(status);
        expect(status === 2 ? errorText : out + String(status)).not.toBe('');
      }),
      { numRuns: 200 },
    );
  });
});

describe('mosmon', () => {
  test('accepts its keys as options, combined or separate', () => {
    expect(viewOf(['-Ld', '-t', '+12'], () => 0)).toMatchObject({ metric: 'log', dead: true, totals: true, from: 12 });
    expect(viewOf(['-V', '-m'], () => 0)).toMatchObject({ layout: 'tight', metric: 'memory' });
  });

  test('starts at the given node, and rejects an unknown name', async () => {
    expect(viewOf(['+n7'], (name) => (name === 'n7' ? 7 : 0))).toMatchObject({ from: 7 });
    expect(await session('mosmon +n2 -h')).toContain('usage: mosmon');
    expect(await session('mosmon +nowhere')).toMatch(/the cluster has no node nowhere[\s\S]*status 2/);
  });
});

describe('mps', () => {
  const atHome = () => ({ node: 0, job: undefined });
  const ps =
    '    PID TTY      STAT     TIME COMMAND\n      1 ?        Ss   00:00:02 /sbin/init splash\n   4711 pts/0    R+   00:10:00 awk BEGIN{for(;;);}\n';

  test('adds the node to the columns of ps', () => {
    expect(formatProcessTable(ps, atHome, undefined)).toBe(
      '    PID TTY      NODE STAT     TIME COMMAND\n' +
        '      1 ?           0 Ss   00:00:02 /sbin/init splash\n' +
        '   4711 pts/0       0 R+   00:10:00 awk BEGIN{for(;;);}\n',
    );
    expect(formatProcessTable(ps, () => ({ node: -1, job: undefined }), undefined)).toContain('pts/0      -1 R+');
  });

  test('shows migration columns with --ominfo', () => {
    expect(formatProcessTable(ps, atHome, '--ominfo').split('\n').slice(0, 2)).toEqual([
      '    PID NODE NMIGS LOCK CANTMOVE COMMAND',
      '      1    0     - -    -        /sbin/init splash',
    ]);
    expect(formatProcessTable(ps, atHome, '--ominfol').split('\n')[1]).toBe(
      '      1    0     - -    -        ?        /sbin/init splash',
    );
  });

  test('lists this process and rejects unknown arguments', async () => {
    const { out } = await environment.run(mps, String(process.pid));
    expect(out).toMatch(new RegExp(`^ *PID TTY +NODE STAT +TIME COMMAND\\n *${process.pid} \\S+ +0 `));
    expect((await environment.run(mps, '--forest')).status).toBe(2);
  });

  test.each([
    ['aux'],
    ['-aux'],
    ['-ef'],
    ['-A'],
    ['axl'],
    ['-eww'],
    ['u', String(process.pid)],
    ['-p', String(process.pid)],
    [`-fp${process.pid}`],
  ])('selects processes like ps with %s %s', async (...args) => {
    const { status, out } = await environment.run(mps, ...args);
    expect(status).toBe(0);
    expect(out).toMatch(new RegExp(`^ *${process.pid} `, 'm'));
    expect(/^ *1 /m.test(out)).toBe(!args.join().includes(String(process.pid)));
  });

  test('exits with 1 if no process matches, and explains how to install ps only if it is missing', async () => {
    expect(await environment.run(mps, '4194304')).toEqual({
      status: 1,
      out: '    PID TTY      NODE STAT     TIME COMMAND\n',
      complaint: '',
    });
    vi.stubEnv('PATH', '/nowhere');
    const said = await environment.run(mps).finally(() => vi.unstubAllEnvs());
    expect(said).toMatchObject({ status: 2, complaint: expect.stringContaining('add procps to the packages') });
  });
});

describe('mtop', () => {
  test('inserts N# after PID in the heading and every row', () => {
    const frame =
      'top - 12:00:00 up 1 day\nTasks:  2 total\n\n    PID USER      PR  NI %CPU COMMAND\n      1 root      20   0  0.0 init\n   4711 eva       20   0 99.0 awk';
    expect(withNodes(frame, (pid) => ({ node: pid === '4711' ? 3 : 0, job: undefined }))).toEqual([
      'top - 12:00:00 up 1 day',
      'Tasks:  2 total',
      '',
      '    PID N# USER      PR  NI %CPU COMMAND',
      '   4711  3 eva       20   0 99.0 awk',
      '      1  0 root      20   0  0.0 init',
    ]);
  });
});

describe('the files below /hpc/info', () => {
  const never = hpcNode(7, { status: 'unknown', speed: 0, cpus: 0, version: '', age: Number.POSITIVE_INFINITY });
  const whole = [hpcNode(1), never].map((node) => JSON.stringify(node)).join('\n');
  /** Reads the node list from a file that returns each of `texts` in turn, then repeats the last. */
  const nodesFrom = (...texts: readonly string[]) => {
    let reads = 0;
    return allNodes(openHpc('/hpc', { read: () => texts[Math.min(reads++, texts.length - 1)] ?? '', write: () => {} }));
  };

  test('are reread if incomplete', () => {
    expect(nodesFrom(whole.slice(0, -20), whole.slice(0, 50), whole)).toEqual([hpcNode(1), never]);
  });

  test.each(['{', '[]', '{"id":1}'])('are refused if they stay %s', (text) => {
    expect(() => nodesFrom(text)).toThrow(expect.objectContaining({ code: 'hpc.unreadable' }));
  });
});
