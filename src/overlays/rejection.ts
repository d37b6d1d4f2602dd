// Tells commands why the running server rejects farm.yaml. The reason can quote the file, so it is not public.
import { objectParser, optional, text } from '../base/json/schemas.ts';
import { callServer, parseControlResponse } from '../config/edit/control-client.ts';

/** On the control socket. */
export const rejectionPath = '/rejection';
const timeoutMs = 5000;

const readRejection = objectParser(() => ({ reason: text, hint: optional(text) }));
export type Rejection = ReturnType<typeof readRejection>;
const readAnswer = objectParser(() => ({ rejection: optional(readRejection.schema) }));

/** Returns undefined if the file is accepted or no server runs. Throws `FarmError` `serve.*`. */
export async function fetchRejection(directory: string): Promise<Rejection | undefined> {
  const answer = await callServer(directory, rejectionPath, timeoutMs);
  if (answer === undefined) return undefined;
  return parseControlResponse(answer, readAnswer).rejection;
}
