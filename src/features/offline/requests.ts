// The request with which commands and the web UI read and change a room's switches.
import * as z from 'zod';
import { parser } from '../../base/json/schemas.ts';
import { askServer, refuseWithoutServer } from '../../config/edit/control-requests.ts';
import { changeSchema, type Switches, switchesSchema } from './schemas.ts';

export const switchesPath = '/switches';

export const readRequest = parser(() =>
  z.object({ room: z.string().optional(), change: changeSchema.extend({ by: z.string() }).optional() }),
);
export type SwitchRequest = ReturnType<typeof readRequest>;

const read = parser(() => switchesSchema);
const timeoutMs = 30_000;

/** Throws `serve.*`, and the server's refusals. */
export async function askSwitches(directory: string, body: SwitchRequest): Promise<Switches> {
  const switches = await askServer(directory, { path: switchesPath, body, read, timeoutMs });
  return switches ?? refuseWithoutServer('tells the PCs what is switched off');
}
