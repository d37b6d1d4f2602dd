// Tests lab startup, inspection and cleanup with real namespaces and QEMU.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { ipv4, mac } from '../../src/base/addresses.ts';
import { errorMessage } from '../../src/base/errors.ts';
import { verifyQuote } from '../../src/features/sealed/tpm-quote.ts';
import { attachConsole } from '../../src/lab/console.ts';
import type { Lab, LabOptions } from '../../src/lab/lab.ts';
import { findLab, startLab } from '../../src/lab/lab.ts';
import { tpmDirectory } from '../../src/lab/lab-files.ts';
import { lineSplitter } from '../../src/lab/line-splitter.ts';
import { requireNamespaces } from '../../src/lab/namespaces.ts';
import { readSaved, writeSaved } from '../../src/lab/saved-lab.ts';
import { SoftwareTpm } from '../support/software-tpm.ts';
import { waitForText } from '../support/wait-for-text.ts';

const lacking = await requireNamespaces(['e1000', 'virtio-net-pci']).then(
  () => undefined,
  (error: unknown) => errorMessage(error),
);
const { CI } = process.env;
if (lacking !== undefined && CI !== undefined) throw new Error(`the lab's tests cannot run: ${lacking}`);

/** Fake `farm serve`: listens on the DHCP port, signals readiness and prints what it receives. */
const server = `
import { createSocket } from 'node:dgram';
const socket = createSocket('udp4');
socket.on('message', (bytes) => console.log(JSON.stringify({ event: 'heard', op: bytes[0], mac: bytes.subarray(28, 34).toString('hex'), hex: bytes.subarray(240).toString('hex') })));
socket.bind(67, () => console.log(JSON.stringify({ event: 'serve.ready', pid: process.pid })));
process.on('SIGTERM', () => { console.log(JSON.stringify({ event: 'closed' })); process.exit(0); });
`;

let top: string;
let count = 0;
let directory: string;
let running: Awaited<ReturnType<typeof startLab>>[] = [];

/** The processes of this host whose command line has `text`. */
function processesWith(text: string): string[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && name !== String(process.pid))
    .flatMap((name) => {
      try {
        const command = readFileSync(`/proc/${name}/cmdline`, 'utf8').replaceAll('\0', ' ');
        return command.includes(text) ? [`${name} ${command}`] : [];
      } catch {
        return []; // exited during the scan
      }
    });
}

function options(more: Partial<LabOptions> = {}): LabOptions {
  return {
    directory,
    farmDirectory: top,
    network: { interface: 'eth1', address: { address: ipv4('10.11.0.1'), prefix: 24 } },
    machines: [{ name: 'n1', mac: mac('52:54:00:11:00:01'), memoryMiB: 128, firmware: 'bios' }],
    serve: { command: process.execPath, args: [join(top, 'serve.mjs')] },
    supervisor: join(top, 'supervisor.mjs'),
    ...more,
  };
}

async function up(more: Partial<LabOptions> = {}) {
  const lab = await startLab(options(more));
  running.push(lab);
  return lab;
}

const seconds = (count: number) => AbortSignal.timeout(count * 1000);

/** Starts a lab from a separate process that the test can kill. Returns the process and its first output line. */
async function starter(program: string, args: readonly string[]) {
  const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'], detached: true });
  let errors = '';
  child.stderr.on('data', (chunk: Buffer) => {
    errors += chunk.toString();
  });
  const line = await new Promise<string>((resolve, reject) => {
    child.stdout.on('data', lineSplitter(resolve));
    child.on('close', () => reject(new Error(`the starter ended: ${errors}`)));
  });
  return { child, line };
}

beforeAll(async () => {
  top = mkdtempSync(join(tmpdir(), 'lt-'));
  chmodSync(top, 0o755);
  writeFileSync(join(top, 'serve.mjs'), server);
  const startFile = join(top, 'start.entry.ts');
  const lab = fileURLToPath(new URL('../../src/lab/lab.ts', import.meta.url));
  writeFileSync(
    startFile,
    `import { startLab } from ${JSON.stringify(lab)};
     const lab = await startLab(JSON.parse(process.argv[2]));
     console.log(JSON.stringify({ pid: lab.pid, id: String(await lab.exec('id', ['-u'])).trim(), links: String(await lab.exec('ip', ['-brief', 'link'])) }));
     if (!JSON.parse(process.argv[2]).keep) await lab.ended();`,
  );
  const common = { bundle: true, platform: 'node', format: 'esm', target: 'node26', logLevel: 'error' } as const;
  // Pino is CommonJS.
  const banner = { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);" };
  await build({
    ...common,
    banner,
    entryPoints: [fileURLToPath(new URL('../../src/lab/supervisor.ts', import.meta.url))],
    outfile: join(top, 'supervisor.mjs'),
  });
  await build({ ...common, banner, entryPoints: [startFile], outfile: join(top, 'start.mjs') });
});

afterEach(async () => {
  await Promise.all(running.map((lab) => lab.down()));
  running = [];
  expect(processesWith(directory)).toEqual([]);
});

afterAll(() => rmSync(top, { recursive: true, force: true }));

/** Returns the fingerprint of the TPM that a machine has left in the lab's directory. */
async function tpmFingerprint(machine: string): Promise<string | undefined> {
  const state = tpmDirectory(directory, machine);
  expect(readdirSync(state)).toContain('tpm2-00.permall');
  const tpm = await SoftwareTpm.start(state);
  const data = Buffer.alloc(32);
  return verifyQuote(await tpm.quote(data).finally(() => tpm.stop()), data);
}

function freshDirectory(): void {
  count += 1;
  directory = join(top, `lab${count}`);
}

describe.skipIf(lacking !== undefined)(`a virtual farm${lacking === undefined ? '' : ` (skipped: ${lacking})`}`, () => {
  test("each machine's boot ROM requests an address on the bridge, and its output reaches the console log", async () => {
    freshDirectory();
    const machines = [
      { name: 'n1', mac: mac('52:54:00:11:00:01'), memoryMiB: 128, firmware: 'bios' },
      { name: 'n2', mac: mac('52:54:00:11:00:02'), memoryMiB: 128, cpus: 2, card: 'virtio-net-pci', firmware: 'bios' },
    ] as const;
    const lab = await up({ machines });
    for (const [index, { name }] of machines.entries()) {
      const heard = await waitForText(
        lab.serveLog,
        new RegExp(`"op":1,"mac":"52540011000${index + 1}","hex":"(\\w+)"`),
        seconds(60),
      );
      expect(heard?.[1]).toMatch(/^350101/); // option 53, DHCPDISCOVER
      expect(heard?.[1]).toContain(Buffer.from('PXEClient:Arch:00000').toString('hex'));
      // Option 97, the machine's UUID.
      expect(heard?.[1]).toMatch(new RegExp(`611100000000000000(0040|4000)800052540011000${index + 1}`));
      const text = (await waitForText(lab.consoleLog(name), /Configuring \(net0 \S+\)/, seconds(60)))?.input ?? '';
      expect(text).toContain('SeaBIOS');
      expect(text).toContain('iPXE');
      expect(text).toContain(`(net0 52:54:00:11:00:0${index + 1})`);
    }
  });

  test("the bridge has the farm interface's name and address, and is invisible outside the lab", async () => {
    freshDirectory();
    const lab = await up();
    const inside = String(await lab.exec('ip', ['-brief', '-4', 'address', 'show', 'dev', 'eth1']));
    expect(inside).toMatch(/^eth1\s+UP\s+10\.11\.0\.1\/24/);
    expect(String(await lab.exec('ip', ['-brief', 'link', 'show', 'master', 'eth1']))).toMatch(/^labtap0/);
    expect(readFileSync('/proc/net/dev', 'utf8')).not.toContain('labtap');
    expect(String(await lab.exec('pwd', [], { cwd: top })).trim()).toBe(top);
    await expect(lab.exec('sh', ['-c', 'exit 3'])).rejects.toMatchObject({ code: 'program.failed' });
  });

  test('machines are switched off, on and reset, and one that is off cannot be reset', async () => {
    freshDirectory();
    const lab = await up();
    const state = async () => (await lab.status()).machines.map((machine) => machine.state);
    expect(await state()).toEqual(['running']);
    await lab.power('n1', 'off');
    expect(await state()).toEqual(['stopped']);
    await expect(lab.power('n1', 'reset')).rejects.toMatchObject({ code: 'lab.machine-off' });
    await expect(lab.power('n7', 'on')).rejects.toMatchObject({ code: 'lab.machine-unknown', hint: 'it has n1' });
    await lab.power('n1', 'on');
    await lab.power('n1', 'on');
    expect(await state()).toEqual(['running']);
    await waitForText(lab.consoleLog('n1'), /Booting from ROM/, seconds(30));
    await lab.power('n1', 'shutdown'); // the ACPI power button, which a boot ROM ignores
    await lab.power('n1', 'reset');
    const again = await waitForText(lab.consoleLog('n1'), /Booting from ROM[\s\S]*SeaBIOS/, seconds(30));
    expect(again?.[0]).toBeDefined();
    expect(again?.[0]).not.toContain('Retrying'); // restarted by the reset
    expect(await waitForText(lab.log, /machine\.reset/, seconds(10))).toBeDefined();
  });

  test('a killed QEMU is reported as stopped with the reason, and the lab keeps running', async () => {
    freshDirectory();
    const lab = await up();
    await lab.exec('sh', ['-c', 'kill -9 $(pidof qemu-system-x86_64)']);
    await waitForText(lab.log, /machine\.stopped/, seconds(10));
    expect((await lab.status()).machines).toMatchObject([{ state: 'stopped', ended: 'SIGKILL' }]);
    await lab.power('n1', 'on');
    expect((await lab.status()).machines).toMatchObject([{ state: 'running' }]);
  });

  test('the server can be killed and started again while the machines run', async () => {
    freshDirectory();
    const lab = await up();
    expect((await lab.killServe('SIGKILL')).serve).toMatchObject({ state: 'ended', ended: 'SIGKILL' });
    expect((await lab.restartServe()).serve).toMatchObject({ state: 'ready' });
    expect((await lab.restartServe()).machines).toMatchObject([{ state: 'running' }]);
    expect(readFileSync(lab.serveLog, 'utf8').match(/serve\.ready/g)).toHaveLength(3);
    expect(readFileSync(lab.serveLog, 'utf8').match(/closed/g)).toHaveLength(1);
  });

  test('a machine keeps running after its console is used and detached', async () => {
    freshDirectory();
    const lab = await up();
    await waitForText(lab.consoleLog('n1'), /Press Ctrl-B for the iPXE command line/, seconds(60));
    const stdin = new PassThrough();
    const stdout = new PassThrough();
    const session = attachConsole(lab, 'n1', stdin, stdout);
    stdin.write('\x02');
    expect(await waitForText(lab.consoleLog('n1'), /iPXE>/, seconds(60))).toBeDefined();
    stdin.write('show net0/mac\r');
    expect(await waitForText(lab.consoleLog('n1'), /net0\/mac:hex\S* = 52:54:00:11:00:01/, seconds(60))).toBeDefined();
    stdin.end();
    expect(await session).toBe('left');
    expect(String(stdout.read(stdout.readableLength))).toContain('net0/mac');
    const again = new PassThrough();
    const output = new PassThrough();
    const second = attachConsole(lab, 'n1', again, output);
    await once(output, 'readable');
    expect(String(output.read(output.readableLength))).toContain('iPXE>'); // replayed earlier output
    await lab.power('n1', 'off');
    expect(await second).toBe('ended');
    await expect(attachConsole(lab, 'n1', new PassThrough(), output)).rejects.toMatchObject({ code: 'lab.console' });
  });

  test('a saved machine can be resumed repeatedly, and the saved lab keeps running', async () => {
    freshDirectory();
    const lab = await up({
      machines: [
        ...options().machines,
        { name: 'n2', mac: mac('52:54:00:11:00:02'), memoryMiB: 128, firmware: 'bios' },
      ],
    });
    await lab.power('n2', 'off');
    await typeAt(lab, 'Press Ctrl-B for the iPXE command line', '\x02', /iPXE>/);
    await typeAt(lab, 'iPXE>', 'set note kept\r', /iPXE>[\s\S]*iPXE>/);
    const saved = join(top, `saved${count}`);
    mkdirSync(saved);
    expect(await statesWhileSaved(lab, saved)).toEqual(['T']);
    expect(await serverStates(lab)).toEqual(['S']);
    await typeAt(lab, 'iPXE>', 'show note\r', /note:string = kept/);
    await lab.down();
    for (const again of ['one', 'two']) {
      directory = join(top, `lab${count}-${again}`);
      const resumed = await up({ ...readSaved(saved), saved });
      expect((await resumed.status()).machines.map(({ state }) => state)).toEqual(['running', 'stopped']);
      await typeAt(resumed, undefined, 'show note\r', /note:string = kept/);
      await resumed.down();
    }
    const memory = join(saved, 'n1.memory.zst');
    const bytes = readFileSync(memory);
    writeFileSync(memory, bytes.subarray(0, bytes.length >> 1));
    await expect(startLab(options({ ...readSaved(saved), saved }))).rejects.toMatchObject({
      code: 'lab.memory',
      message: expect.stringContaining(memory),
    });
    writeFileSync(memory, bytes);
    const description = readSaved(saved);
    writeSaved(saved, { ...description, hardware: 'an older board' });
    await expect(startLab(options({ ...description, saved }))).rejects.toMatchObject({
      code: 'lab.memory',
      message: expect.stringContaining('another version'),
    });
    writeSaved(saved, { ...description, qemu: '0.12' });
    await expect(startLab(options({ ...readSaved(saved), saved }))).rejects.toMatchObject({
      code: 'lab.memory',
      message: expect.stringContaining('QEMU 0.12'),
    });
  });

  test('each machine keeps its own TPM across power cycles, lab restarts and saving', async () => {
    freshDirectory();
    const machines = [
      { name: 'n1', mac: mac('52:54:00:11:00:01'), memoryMiB: 128, firmware: 'bios', tpm: true },
      { name: 'n2', mac: mac('52:54:00:11:00:02'), memoryMiB: 128, firmware: 'bios', tpm: true },
    ] as const;
    const fingerprints = () => Promise.all(machines.map(({ name }) => tpmFingerprint(name)));
    const first = await up({ machines });
    for (const { name } of machines)
      expect(await waitForText(first.consoleLog(name), /Booting from ROM/, seconds(60))).toBeDefined();
    await first.down();
    const before = await fingerprints();
    expect(before[0]).not.toBe(before[1]);

    const second = await up({ machines });
    await second.power('n1', 'off');
    await second.power('n1', 'on');
    await second.power('n2', 'off');
    const saved = join(top, `saved${count}`);
    mkdirSync(saved);
    await second.save(saved, async () => {});
    await second.down();
    freshDirectory();
    await (await up({ ...readSaved(saved), saved })).down();
    expect(await fingerprints()).toEqual(before);
  });

  test('a lab keeps running if saving fails', async () => {
    freshDirectory();
    const lab = await up();
    await expect(lab.save('/dev/full', async () => {})).rejects.toMatchObject({ code: 'lab.save' });
    await expect(statesWhileSaved(lab, mkdtempSync(join(top, 'saved-')), new Error('no room'))).rejects.toThrow(
      'no room',
    );
    expect(await lab.status()).toMatchObject({ serve: { state: 'ready' }, machines: [{ state: 'running' }] });
    await typeAt(lab, 'Press Ctrl-B for the iPXE command line', '\x02', /iPXE>/);
  });

  test('another process finds the lab by its directory, and a second lab there is refused', async () => {
    freshDirectory();
    const lab = await up();
    const found = findLab(directory);
    expect(found?.pid).toBe(lab.pid);
    expect(found?.machines).toEqual(['n1']);
    expect(await found?.status()).toMatchObject({
      phase: 'up',
      interface: 'eth1',
      address: '10.11.0.1/24',
      serve: { state: 'ready' },
    });
    await expect(startLab(options())).rejects.toMatchObject({ code: 'lab.running' });
    await found?.down();
    await lab.ended();
    expect(findLab(directory)).toBeUndefined();
    expect(existsSync(join(directory, 'sockets'))).toBe(false);
    await expect(lab.status()).rejects.toMatchObject({ code: 'lab.gone' });
    await found?.down(); // idempotent
  });

  test('a directory whose path is too long for a unix socket still works', async () => {
    freshDirectory();
    directory = join(directory, 'd'.repeat(100));
    mkdirSync(directory, { recursive: true });
    const lab = await up();
    expect((await lab.status()).phase).toBe('up');
    const short = (await lab.status()).machines[0]!.serial;
    expect(short.length).toBeLessThan(108);
    expect(findLab(directory)?.pid).toBe(lab.pid);
    await lab.down();
    expect(existsSync(short.replace('/n1.serial', ''))).toBe(false);
  });

  test.each(['supervisor', 'unshare', 'pid 1'])('everything stops when %s is killed', async (which) => {
    freshDirectory();
    const lab = await up();
    const orphan = lab.spawn('sleep', ['1000'], 'ignore');
    const own = processesWith('lab.json').filter((line) => line.includes(directory));
    const victim = own.find(
      (line) => line.split(' ')[1] === { supervisor: process.execPath, unshare: 'unshare', 'pid 1': 'sh' }[which],
    );
    process.kill(Number(victim?.split(' ')[0]), 'SIGKILL');
    await Promise.all([lab.ended(), once(orphan, 'exit')]);
    expect(processesWith(directory)).toEqual([]);
    expect(findLab(directory)).toBeUndefined();
    expect(existsSync(join(directory, 'sockets'))).toBe(false);
  });

  test.each(['SIGKILL', 'SIGINT'] as const)('the lab exits with the process that started it (%s)', async (signal) => {
    freshDirectory();
    const { child } = await starter(process.execPath, [join(top, 'start.mjs'), JSON.stringify(options())]);
    const lab = findLab(directory)!;
    running.push(lab);
    child.kill(signal);
    await lab.ended();
    expect(processesWith(directory)).toEqual([]);
  });

  test('a kept lab outlives the process that started it', async () => {
    freshDirectory();
    const { child } = await starter(process.execPath, [
      join(top, 'start.mjs'),
      JSON.stringify(options({ keep: true })),
    ]);
    await once(child, 'close');
    const lab = findLab(directory)!;
    running.push(lab);
    expect(await lab.status()).toMatchObject({ phase: 'up', machines: [{ state: 'running' }] });
    await lab.power('n1', 'reset');
    await lab.down();
    expect(readFileSync(lab.log, 'utf8')).toMatch(/lab\.ended/);
  });

  test('a hung supervisor is terminated too', { timeout: 60_000 }, async () => {
    freshDirectory();
    const lab = await up();
    const supervisor = processesWith('lab.json').find(
      (line) => line.includes(directory) && line.split(' ')[1] === process.execPath,
    );
    process.kill(Number(supervisor?.split(' ')[0]), 'SIGSTOP');
    await lab.down();
    // The kernel kills them asynchronously.
    await expect.poll(() => processesWith(directory), { timeout: 5000 }).toEqual([]);
  });

  test('orphaned processes in the lab are reaped', async () => {
    freshDirectory();
    const lab = await up();
    await lab.exec('sh', ['-c', '(sleep 0.01 & echo $! > "$0")', join(top, 'orphan')]);
    const pid = readFileSync(join(top, 'orphan'), 'utf8').trim();
    await lab.exec('sh', ['-c', `while test -e /proc/${pid}; do :; done`], { signal: seconds(20) });
  });

  test('a server that exits early has its output reported, and everything is cleaned up', async () => {
    freshDirectory();
    const serve = { command: process.execPath, args: ['-e', 'console.error("port 67 is taken"); process.exit(2)'] };
    await expect(startLab(options({ serve }))).rejects.toMatchObject({
      code: 'lab.serve',
      message: expect.stringContaining('port 67 is taken'),
    });
    await expect(startLab(options({ serve: { command: '/nonexistent', args: [] } }))).rejects.toMatchObject({
      code: 'lab.serve',
    });
    expect(processesWith(directory)).toEqual([]);
    expect(findLab(directory)).toBeUndefined();
  });

  test('startup can be aborted', async () => {
    freshDirectory();
    const serve = {
      command: process.execPath,
      args: ['-e', 'console.log("reading the image"); setInterval(() => {}, 1000)'],
    };
    const abort = new AbortController();
    const started = startLab(options({ serve, signal: abort.signal }));
    started.catch(() => {});
    await waitUntilExists(join(directory, 'serve.log'));
    await waitForText(join(directory, 'serve.log'), /reading/, seconds(20));
    abort.abort();
    await expect(started).rejects.toMatchObject({ code: 'lab.aborted' });
    expect(processesWith(directory)).toEqual([]);
  });

  test.skipIf(process.geteuid?.() !== 0)('a non-root user with access to /dev/net/tun can run a lab', async () => {
    freshDirectory();
    mkdirSync(directory);
    chmodSync(directory, 0o777);
    const device = join(top, 'tun');
    // Bind-mount a world-accessible tun device in a private mount namespace, leaving the host's untouched.
    const script =
      'mknod "$0" c 10 200 && chmod 666 "$0" && mount --bind "$0" /dev/net/tun && exec setpriv --reuid 65534 --regid 65534 --clear-groups "$@"';
    const args = [
      '--mount',
      'sh',
      '-c',
      script,
      device,
      process.execPath,
      join(top, 'start.mjs'),
      JSON.stringify(options()),
    ];
    const { child, line } = await starter('unshare', args);
    const reported: { pid: number; id: string; links: string } = JSON.parse(line);
    expect(reported.id).toBe('0'); // root in its own user namespace
    expect(reported.links).toMatch(/eth1/);
    expect(readFileSync(`/proc/${reported.pid}/status`, 'utf8')).toMatch(/^Uid:\s+65534/m);
    const lab = findLab(directory)!;
    running.push(lab);
    expect(await waitForText(lab.serveLog, /"op":1,"mac":"525400110001"/, seconds(60))).toBeDefined();
    // Root can enter the lab from outside.
    expect(String(await lab.exec('ip', ['-brief', 'link', 'show', 'dev', 'eth1']))).toContain('eth1');
    child.kill('SIGKILL');
    await lab.ended();
  });

  test.skipIf(process.geteuid?.() !== 0)('a user without access to /dev/net/tun gets a hint', async () => {
    freshDirectory();
    mkdirSync(directory);
    chmodSync(directory, 0o777);
    const device = join(top, 'closed');
    const script =
      'mknod "$0" c 10 200 && chmod 600 "$0" && mount --bind "$0" /dev/net/tun && exec setpriv --reuid 65534 --regid 65534 --clear-groups "$@"';
    const args = [
      '--mount',
      'sh',
      '-c',
      script,
      device,
      process.execPath,
      join(top, 'start.mjs'),
      JSON.stringify(options()),
    ];
    await expect(starter('unshare', args)).rejects.toThrow(/chmod 666 \/dev\/net\/tun/);
  });
});

/** Saves the lab and returns the server's process states during the copy. `failure` makes the copy fail. */
async function statesWhileSaved(lab: Lab, saved: string, failure?: Error): Promise<readonly string[]> {
  let states: readonly string[] = [];
  await lab.save(saved, async () => {
    states = await serverStates(lab);
    await expect(lab.restartServe()).rejects.toMatchObject({ code: 'lab.saving' });
    if (failure !== undefined) throw failure;
  });
  return states;
}

/** Returns the ps(1) state letters of the server's processes. */
async function serverStates(lab: Lab): Promise<readonly string[]> {
  const processes = String(await lab.exec('ps', ['-eo', 'state=,args='])).split('\n');
  return processes
    .filter((line) => line.includes('serve.mjs') && !line.includes('supervisor'))
    .map((line) => line.slice(0, 1));
}

/** Waits for `prompt`, if any, on n1's console, types `keys`, and waits for `answer`. */
async function typeAt(lab: Lab, prompt: string | undefined, keys: string, answer: RegExp): Promise<void> {
  if (prompt !== undefined)
    expect(await waitForText(lab.consoleLog('n1'), new RegExp(prompt), seconds(60))).toBeDefined();
  const socket = connect(lab.consoleSocket('n1'));
  socket.resume().write(keys);
  expect(await waitForText(lab.consoleLog('n1'), answer, seconds(60))).toBeDefined();
  socket.destroy();
}

/** Watches the directory until `path` exists. */
async function waitUntilExists(path: string): Promise<void> {
  const { watch } = await import('node:fs');
  const parent = join(path, '..');
  mkdirSync(parent, { recursive: true });
  const watcher = watch(parent);
  while (!existsSync(path)) await once(watcher, 'change');
  watcher.close();
}
