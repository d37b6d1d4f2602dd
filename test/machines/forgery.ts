// Asserts that an unprivileged user on a booted node can neither read the boot key nor impersonate the node.
import { expect } from 'vitest';
import type { Lab } from '../../src/lab/lab.ts';
import { onConsole, waitForNodes } from '../support/farm-under-test.ts';

export async function expectForgeryIgnored(lab: Lab, directory: string, node: string): Promise<void> {
  const send = (request: string) =>
    `exec 3<>/dev/tcp/10.11.0.1/80; printf "${request} HTTP/1.0\\r\\n\\r\\n" >&3; grep -o ^ignored <&3`;
  const script = [
    send(`GET /boot/${node}.ipxe`),
    send('GET /stage?stage=failed'),
    send('POST /agent/report'),
    'stat -c %u:%a /run/farm/boot.key',
  ].join('; ');
  const [before] = await waitForNodes(directory, [node], () => true, 0);
  expect(await onConsole(lab, node, `setpriv --reuid 1500 --regid 1500 --clear-groups bash -c '${script}'`)).toBe(
    'ignored\nignored\n0:600',
  );
  const [after] = await waitForNodes(directory, [node], () => true, 0);
  expect([after?.stage, after?.reached]).toEqual(['up', before?.reached]);
}
