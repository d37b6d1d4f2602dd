// Network swap on emulated PCs: 1.2 GB on 512 MB, and lenders that need their memory, shut down or lose power.

import { setTimeout as delay } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { Lab } from '../../src/lab/lab.ts';
import { onConsole } from '../support/farm-under-test.ts';
import { bootMemoryNodes, checkedOutput, MemoryChecker, rebootServer, waitForSwap } from '../support/memory-nodes.ts';

const longMs = 3_000_000;
const patiently = { timeout: 900_000, interval: 3000 };

let lab: Lab;
let checker: MemoryChecker;
const n1 = (line: string) => onConsole(lab, 'n1', line, 600);
const agentLog = () => n1('journalctl -u farm-agent -o cat | grep swap');
const stateOf = async (node: string) => (await lab.status()).machines.find(({ name }) => name === node)?.state;

/** Returns the nodes that hold a replica of n1's areas. */
async function lenders(): Promise<readonly string[]> {
  const records = await n1('cat /run/farm-swap/*/* 2>/dev/null; true');
  return [...new Set([...records.matchAll(/10\.11\.0\.1(\d)/g)].map(([, id]) => `n${id}`))];
}

function withNodes(swap: object, swapMiB: number, memoriesMiB: readonly number[]): void {
  beforeAll(async () => {
    lab = await bootMemoryNodes(swap, memoriesMiB);
    checker = MemoryChecker.of(lab, 'n1');
    await waitForSwap(lab, 'n1', swapMiB);
  });
  afterAll(() => lab?.down());
}

// These tests need a fresh node: after a shortage of memory, the console's shell would lose pages too.
describe('with swap that gets lost', { timeout: longMs }, () => {
  withNodes({ zram: false, server: '256m' }, 256, [512]);

  it('a program whose pages are lost gets SIGBUS, and the node gets new swap', async () => {
    await checker.fill(30);
    expect(await checker.swapOut()).toBeGreaterThan(25);
    // The lab has a PID namespace of its own.
    await lab.exec('pkill', ['-KILL', '-x', 'nbdkit']);
    await expect.poll(agentLog, patiently).toMatch(/swap\.lost[\s\S]*swap\.borrowed/);
    expect(await checker.check()).toMatch(/^filled\n(Bus error.*\n)?status 135$/);
  });

  it('systemd and the agent have no page to lose', async () => {
    // The kernel reports an error for reclaiming less than was asked.
    await n1('echo 1G swappiness=200 2>/dev/null >/sys/fs/cgroup/memory.reclaim; true');
    const swappedKib = async (pid: string) => await n1(`awk '/^VmSwap/ { print $2 }' /proc/${pid}/status`);
    expect(Number(await swappedKib('$$'))).toBeGreaterThan(0);
    expect([await swappedKib('1'), await swappedKib('$(systemctl show -P MainPID farm-agent)')]).toEqual(['0', '0']);
    expect(await n1('systemctl is-system-running')).toBe('running');
  });
});

describe('with the server', { timeout: longMs }, () => {
  withNodes({ server: '1280m' }, 1280, [512]);

  it('1.2 GB fit on 512 MB, and outlast a killed server', async () => {
    await checker.fill(1200);
    await checker.startCheck();
    await lab.killServe('SIGKILL');
    await lab.restartServe();
    expect(await checker.check()).toBe(checkedOutput);
  });

  it('a program that is swapping outlasts two reboots of the server, also with a new agent', async () => {
    await n1('systemctl restart farm-agent');
    await checker.fill(450);
    await rebootServer(lab);
    await checker.startCheck();
    await n1('vmstat -n 1 | awk -W interactive "NR > 3 && \\$7 > 1000 { exit }"');
    // The outage outlasts the kernel's 30 s for a request.
    await rebootServer(lab, () => delay(45_000));
    expect(await checker.check()).toBe(checkedOutput);
    expect(await agentLog()).not.toContain('swap.lost');
  });
});

describe('with large peers', { timeout: longMs }, () => {
  withNodes({ peers: '1280m' }, 1280, [512, 3072, 3072]);

  it('1.2 GB fit on 512 MB, and outlast a pulled plug', async () => {
    await checker.fill(1200);
    await checker.startCheck();
    await lab.power('n2', 'off');
    expect(await checker.check()).toBe(checkedOutput);
  });
});

describe('with small peers', { timeout: longMs }, () => {
  withNodes({ zram: false, peers: '64m' }, 64, [512, 512, 512, 512]);

  /** Swaps a program out, and waits until its pages have left a lender to which `event` happens. */
  async function leavesLender(event: (lender: string) => Promise<unknown>): Promise<string> {
    await waitForSwap(lab, 'n1', 64);
    await checker.fill(30);
    expect(await checker.swapOut()).toBeGreaterThan(25);
    const [lender = ''] = await lenders();
    await event(lender);
    await expect.poll(lenders, patiently).not.toContain(lender);
    expect(await checker.check()).toBe(checkedOutput);
    return lender;
  }

  // Under a real shortage, such a wait never ends: only that thread's writes could free memory.
  it('the thread that writes to a mirror never waits for memory, even after the mirror was idle', async () => {
    const tracing = '/sys/kernel/tracing';
    const event = `${tracing}/events/kmem/kmalloc`;
    await n1('sleep 20'); // by default, md frees the counters of an idle bitmap within 15 s
    await n1(`mountpoint -q ${tracing} || mount -t tracefs none ${tracing}`);
    await n1(`echo 0 >${tracing}/options/overwrite; echo 'comm ~ "dmcrypt_write*"' >${event}/filter`);
    await n1(`echo 1 >${event}/enable`);
    await checker.fill(30);
    expect(await checker.swapOut()).toBeGreaterThan(25);
    await n1(`echo 0 >${event}/enable`);
    const callerAndFlags = String.raw`s/.*call_site=\([a-z_]*\).* gfp_flags=\([^ ]*\).*/\1 \2/p`;
    const allocations = await n1(`sed -n '${callerAndFlags}' ${tracing}/trace | sort -u`);
    expect(allocations).toContain('mempool_');
    const mayWait = /GFP_NOIO|GFP_NOFS|GFP_KERNEL|__GFP_DIRECT_RECLAIM/;
    expect(allocations.split('\n').filter((line) => mayWait.test(line) && !line.includes('__GFP_MEMALLOC'))).toEqual(
      [],
    );
    expect(await checker.check()).toBe(checkedOutput);
  });

  it.each(['mosrun -L', 'mosrun -L --self-contained'])('swapped pages migrate with %s', async (launcher) => {
    await checker.fill(30, launcher);
    expect(await checker.swapOut()).toBeGreaterThan(25);
    await n1('migrate $(pgrep -f "^perl /run/checker") 2');
    await expect.poll(() => n1('cat /hpc/jobs/*/where'), { timeout: 90_000 }).toMatch(/^2$/m);
    expect(await checker.check()).toBe(checkedOutput);
  });

  it('a lender whose user needs the memory gets it back', async () => {
    const lender = await leavesLender((node) => MemoryChecker.of(lab, node).fill(340));
    expect(await MemoryChecker.of(lab, lender).check()).toBe(checkedOutput);
    expect(await agentLog(), await n1('dmesg | grep -E "nbd|raid" | tail -n 20')).toContain('recalled');
  });

  it('a lender that shuts down gives the pages back first', async () => {
    const lender = await leavesLender((node) => onConsole(lab, node, '(sleep 1; poweroff) &'));
    await expect.poll(() => stateOf(lender), patiently).toBe('stopped');
    expect((await agentLog()).match(/swap\.returned.*/g)?.at(-1)).toContain('recalled');
  });

  it('a borrower shuts down although both its lenders have lost power', async () => {
    await waitForSwap(lab, 'n1', 64);
    await checker.fill(30);
    expect(await checker.swapOut()).toBeGreaterThan(25);
    for (const lender of await lenders()) await lab.power(lender, 'off');
    await n1('(sleep 1; poweroff) &');
    await expect.poll(() => stateOf('n1'), patiently).toBe('stopped');
  });
});
