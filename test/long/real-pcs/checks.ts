// Steps that the tests of unmasked PCs share.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, vi } from 'vitest';
import { parseDocument } from 'yaml';
import type { Lab } from '../../../src/lab/lab.ts';
import { farm, onConsole, waitForNodes } from '../../support/farm-under-test.ts';

/** For each step, on a busy host without KVM. */
export const stepSeconds = 600;

export function setProfile(directory: string, settings: Readonly<Record<string, unknown>>): void {
  const file = join(directory, 'farm.yaml');
  const config = parseDocument(readFileSync(file, 'utf8'));
  for (const [key, value] of Object.entries(settings)) config.setIn(['profiles', 'default', key], value);
  writeFileSync(file, String(config));
}

/** Switches a PC on, and waits until the deferred units have started too, and none has failed. */
export async function bootCompletely(lab: Lab, directory: string, name: string): Promise<void> {
  await lab.power(name, 'on');
  await waitForNodes(directory, [name], ({ reached }) => reached?.root !== undefined, stepSeconds / 2);
  await waitForNodes(directory, [name], ({ stage }) => stage === 'up', stepSeconds);
  const deferred = 'farm-later.target systemd-udev-trigger systemd-timesyncd systemd-logind';
  // While systemd is busy, a question may time out, and is then repeated.
  const wait = `for unit in ${deferred}; do until systemctl -q is-active $unit 2>/dev/null; do sleep 5; done; done`;
  const state = 'udevadm settle; systemctl --failed --no-legend --plain; systemctl is-system-running';
  expect(await onConsole(lab, name, `${wait}; ${state}`, stepSeconds)).toBe('running');
}

/** Presses the power button. The PC must save a file that it has not synced, take leave, and switch itself off. */
export async function shutDownCleanly(lab: Lab, directory: string, name: string): Promise<void> {
  await onConsole(lab, name, 'dmesg -n 6; exec 7>/root/unsynced; echo saved at shutdown >&7', stepSeconds);
  const before = readFileSync(lab.consoleLog(name)).length;
  await lab.power(name, 'shutdown');
  await vi.waitFor(
    async () => expect((await lab.status()).machines.find((each) => each.name === name)?.state).toBe('stopped'),
    { timeout: stepSeconds * 1000, interval: 1000 },
  );
  const shutdown = readFileSync(lab.consoleLog(name)).toString('latin1', before);
  expect(shutdown).toContain('reboot: Power down');
  expect(shutdown).not.toMatch(/FAILED|not responding|Timed out|A stop job is running/);
  await waitForNodes(directory, [name], ({ stage }) => stage === 'leaving', 10);
  expect(farm(directory, 'private', 'diff', name, '/root/unsynced')).toMatch(/^added +file +\S+ +18\n$/);
}
