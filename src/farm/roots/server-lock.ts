// Changes what the running server has in memory: the server does it, or this process if none runs, which holds the server's lock meanwhile.
import type { Clock } from '../../base/clock.ts';
import { FarmError } from '../../base/errors.ts';
import { startHttpServer } from '../../boot/http/server.ts';
import { controlSocket } from '../config/directory.ts';
import { askServer } from '../edit/ask-server.ts';

const answerPatience = 60_000;

export interface ServerWork {
  /** Path on the control socket that makes the server do the work. */
  readonly path: string;
  /** Body of the POST to that path. */
  readonly body: string;
  /** Does the work while no server can start. */
  readonly here: () => void;
  /** What a server is told that starts meanwhile: `a private tree is being wiped`. */
  readonly meanwhile: string;
}

/** Lets the running server do the work, or does it here. Throws `private.refused`. */
export async function byServerOrHere(farm: string, work: ServerWork, clock: Clock): Promise<void> {
  if (await doneByServer(farm, work)) return;
  const lock = await lockServer(farm, work.meanwhile, clock);
  if (lock === undefined) {
    if (await doneByServer(farm, work)) return;
    throw new FarmError('private.refused', 'a server starts or ends at this moment', 'try again');
  }
  try {
    work.here();
  } finally {
    await lock.close();
  }
}

/** Takes the server's lock, so that no server can start until it is closed. Returns undefined if a server has it. */
export async function lockServer(farm: string, meanwhile: string, clock: Clock): Promise<{ close(): Promise<void> } | undefined> {
  const routes = async () => ({ kind: 'error', status: 503, message: `${meanwhile}: try again` }) as const;
  return await startHttpServer({ socketPath: controlSocket(farm), routes, log: () => {}, clock }).catch((error: unknown) => {
    if (error instanceof FarmError && error.code === 'port.taken') return undefined;
    throw error;
  });
}

/** Asks the running server to do the work. Returns false if no server runs. */
async function doneByServer(farm: string, { path, body }: ServerWork): Promise<boolean> {
  const answer = await askServer(farm, path, answerPatience, body);
  if (answer === undefined || answer.status === 200) return answer !== undefined;
  throw new FarmError('private.refused', `the running server did not do it: ${answer.text.trim()}`, 'see its log');
}
