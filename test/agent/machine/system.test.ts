// Tests reading the boot state and failed units from a fake systemctl.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openrcState, parseUnitNames, type SystemState, watchSystem } from '../../../src/agent/machine/system.ts';
import { top } from '../../reference/logged.ts';
import { fakeProgram, fakeShellProgram } from '../../support/on-path.ts';

test('the first 16 valid unit names are taken from the first column', () => {
  const lines = [
    'home.mount loaded failed failed /home',
    '  srv-a\\x2db.mount loaded failed failed /srv/a-b',
    '\u001b[31mred.service loaded failed',
    '',
    'a b',
  ];
  expect(parseUnitNames(lines.join('\n'))).toEqual(['a', 'home.mount', 'srv-a\\x2db.mount']);
  expect(parseUnitNames(Array.from({ length: 40 }, (_, at) => `u${at + 10}.service loaded`).join('\n'))).toHaveLength(
    16,
  );
});

test('failed units are queried and reported only for a degraded system', async () => {
  const systemctl = fakeProgram(
    'systemctl',
    `if (args[0] === 'list-units') console.log('home.mount loaded failed failed /home');
     else console.log(args.includes('--wait') ? 'degraded' : require('node:fs').readFileSync(require('node:path').join(__dirname, 'word'), 'utf8'));`,
  );
  writeFileSync(join(systemctl.directory, 'word'), 'starting');
  const ending = new AbortController();
  try {
    const states: SystemState[] = [];
    await new Promise<void>((resolve) => {
      watchSystem((state) => {
        states.push(state);
        if (state.word === 'degraded') resolve();
      }, ending.signal);
    });
    expect(states.at(-1)).toEqual({ word: 'degraded', failedUnits: ['home.mount'] });
    expect(systemctl.calls().filter(([verb]) => verb === 'list-units')).toHaveLength(1);
  } finally {
    ending.abort();
    systemctl.remove();
  }
});

test('after the first minutes, systemctl is not started again until a unit starts or ends', async () => {
  const systemctl = fakeShellProgram('systemctl', /* sh */ 'echo running');
  const units = join(systemctl.directory, 'units');
  mkdirSync(units);
  const ending = new AbortController();
  onTestFinished(() => {
    ending.abort();
    systemctl.remove();
  });
  // A poll is over when it has scheduled the next one.
  let scheduled = Promise.withResolvers<() => void>();
  const later = (poll: () => void): undefined => void scheduled.resolve(poll);
  watchSystem(() => {}, ending.signal, units, later);
  async function callsAfterNextPoll(): Promise<number> {
    const poll = await scheduled.promise;
    scheduled = Promise.withResolvers();
    poll();
    await scheduled.promise;
    return systemctl.calls().filter((args) => !args.includes('--wait')).length;
  }
  for (const calls of [2, 3, 4, 5, 6, 6]) expect(await callsAfterNextPoll()).toBe(calls);
  utimesSync(units, 1, 1);
  expect(await callsAfterNextPoll()).toBe(7);
});

test('the serial console may appear arbitrarily late', () => {
  const text = readFileSync(join(top, 'templates/root/etc/systemd/system/dev-ttyS0.device.d/farm.conf'), 'utf8');
  expect(text).toMatch(/^\[Unit\]\nJobRunningTimeoutSec=infinity$/m);
});

test.each([
  ['boot', [], { word: 'starting', failedUnits: [] }],
  ['default', ['rc.starting'], { word: 'starting', failedUnits: [] }],
  ['default', ['failed'], { word: 'running', failedUnits: [] }],
  ['default', ['failed/sshd'], { word: 'degraded', failedUnits: ['sshd'] }],
])('OpenRC in runlevel %s with markers %j is %j', (level, marks, state) => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-openrc-'));
  writeFileSync(join(directory, 'softlevel'), level);
  for (const mark of marks) mkdirSync(join(directory, mark), { recursive: true });
  expect(openrcState(directory)).toEqual(state);
  rmSync(directory, { recursive: true });
});
