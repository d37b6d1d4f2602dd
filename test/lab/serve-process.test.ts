// Tests how the lab reads its server's output.
import { tmpdir } from 'node:os';
import { expect, it } from 'vitest';
import { silentLog } from '../../src/base/log.ts';
import { ServeProcess } from '../../src/lab/serve-process.ts';

it('an unfinished line on stderr does not hide the ready event on stdout', async () => {
  // More than a pipe holds, so part of it is read before the event is written.
  const args = ['-c', `printf %999999s | tr ' ' x >&2; echo '{"event":"serve.ready"}'`];
  const server = new ServeProcess({ command: 'sh', args }, tmpdir(), '/dev/null', silentLog);
  await expect(server.start()).resolves.toBeUndefined();
});
