// Tells the server which nodes `farm power off` has cut off by their BMCs. They cannot say so themselves, and the
// opening hours would take that for a power cut.
import { FarmError } from '../../base/errors.ts';
import { listParser, text } from '../../base/json/schemas.ts';
import { callServer } from '../../config/edit/control-client.ts';
import type { PowerResult } from '../../power/power.ts';

/** The path on the control socket. */
export const switchedOffPath = '/switched-off';

const timeoutMs = 5000;

/** Reads the names of the nodes. Throws `WireError` `shape`. */
export const readSwitchedOff = listParser(() => text);

/** Does nothing if no server runs. Throws `serve.answer`, and the errors of `callServer`. */
export async function reportSwitchedOff(directory: string, results: readonly PowerResult[]): Promise<void> {
  const nodes = results.flatMap(({ node, outcome }) => (outcome.kind === 'failed' ? [] : node));
  if (nodes.length === 0) return;
  const reply = await callServer(directory, switchedOffPath, timeoutMs, JSON.stringify(nodes));
  if (reply === undefined || reply.status === 200) return;
  throw new FarmError(
    'serve.answer',
    `the running farm serve has not noted that the nodes are off, and may wake them (status ${reply.status})`,
    'the server may be running another version of farm; restart farm serve',
  );
}
