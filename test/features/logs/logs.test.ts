// Tests how the nodes' messages are decoded and kept, and which units send them.

import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { nodeLogsDirectory } from '../../../src/config/directory.ts';
import { readLog } from '../../../src/features/logs/files.ts';
import { decodeJournalEntry, decodeNetconsole, formatMessage } from '../../../src/features/logs/messages.ts';
import { Recorder } from '../../../src/features/logs/recorder.ts';
import { templateValues } from '../../../src/overlays/values.ts';
import { renderOverlay } from '../../../src/templating/render.ts';
import { readOverlaySources } from '../../../src/templating/sources.ts';
import { openUnlessStated } from '../../support/open-farm.ts';

const limit = 64 * 1024;
const ofKernel = (uptime: number, text: string) => ({ uptime, priority: 3, source: 'kernel', text });
const entry = (fields: object) =>
  decodeJournalEntry(JSON.stringify({ __MONOTONIC_TIMESTAMP: '2500000', PRIORITY: '3', ...fields }));

function openRecorder() {
  const directory = mkdtempSync(join(tmpdir(), 'farm-logs-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const log = vi.fn();
  return { directory, log, recorder: new Recorder(directory, { now: () => 0 }, log) };
}

it.each([
  ['', []],
  ['node_logs: false', []],
  ['node_logs: true', ['journal', 'netconsole']],
  ['node_logs: { limit: 8m }\nsealed: true', ['journal']],
])('with %j nodes start %j', (lines, units) => {
  const farm = parseFarm(
    openUnlessStated(`name: lab\nnetworks: { main: { interface: eth1, address: 10.11.0.1/24 } }\n${lines}`),
    '/srv',
  );
  const files = renderOverlay(readOverlaySources(builtinOverlays), templateValues(farm, Buffer.alloc(32), ''));
  expect(files.flatMap(({ path }) => /wants\/farm-(journal|netconsole)/.exec(path)?.[1] ?? []).sort()).toEqual(units);
});

it("decodes netconsole's escapes, and leaves out its dictionary", () => {
  expect(decodeNetconsole(Buffer.from('3,7,42,-;90 \\xc2\\xb0C; hot\n DEVICE=+pci\n'))).toEqual(
    ofKernel(42, '90 °C; hot'),
  );
  expect(decodeNetconsole(Buffer.from('hello'))).toBeUndefined();
});

it('lets no program pass for the kernel, forge a line or control the terminal', () => {
  const message = entry({ SYSLOG_IDENTIFIER: 'kernel', _PID: '7', MESSAGE: [...Buffer.from('a\x1b[2J\nb')] });
  const head = '1970-01-01T00:00:00.000Z n1 [2.500] err kernel[7]:';
  expect(formatMessage('n1', 0, message)).toBe(`${head} a?[2J\n${head} b\n`);
});

it('accepts an entry whose fields are odd, so that it does not hold up the others', () => {
  expect(entry({ PRIORITY: ['3', 'x'], SYSLOG_IDENTIFIER: ['a', 'b'], MESSAGE: null }).text).toContain('too long');
});

it("keeps a kernel's warning once, although it arrives both ways", async () => {
  const { directory, recorder } = openRecorder();
  recorder.add('n1', ofKernel(42, 'hot'), limit);
  recorder.add('n1', entry({ _TRANSPORT: 'kernel', _SOURCE_MONOTONIC_TIMESTAMP: '42', MESSAGE: 'hot' }), limit);
  recorder.add('n1', ofKernel(43, 'hot'), limit);
  await recorder.flush();
  expect(await readLog(directory, 'n1', 10)).toHaveLength(2);
});

it("keeps the end of a flood within the limit, and the other nodes' messages", async () => {
  const { directory, recorder } = openRecorder();
  recorder.add('n2', ofKernel(0, 'quiet'), limit);
  for (let index = 1; index <= 5000; index++) {
    recorder.add('n1', ofKernel(index, `ünïcödé ${index}`), limit);
    if (index % 1000 === 0) await recorder.flush();
  }
  const logs = nodeLogsDirectory(directory);
  expect(readdirSync(logs).sort()).toEqual(['n1.log', 'n1.log.1', 'n2.log']);
  expect(statSync(join(logs, 'n1.log')).size + statSync(join(logs, 'n1.log.1')).size).toBeLessThanOrEqual(limit);
  expect((await readLog(directory, 'n1', 5000)).join('')).toMatch(
    /é 4000\n.* \d+ messages were dropped[\s\S]*é 5000\n$/,
  );
});

it('says once that a log cannot be written', async () => {
  const { directory, log, recorder } = openRecorder();
  writeFileSync(join(directory, 'state'), '');
  for (const uptime of [1, 2]) {
    recorder.add('n1', ofKernel(uptime, 'hot'), limit);
    await recorder.flush();
  }
  expect(log).toHaveBeenCalledExactlyOnceWith('warn', 'logs.failed', expect.objectContaining({ at: 'n1' }));
});
