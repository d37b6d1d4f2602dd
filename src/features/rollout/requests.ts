// The requests about roll-outs that commands send to the control socket, and the commands' side of them.
import * as z from 'zod';
import { parser } from '../../base/json/schemas.ts';
import { askServer, refuseWithoutServer } from '../../config/edit/control-requests.ts';
import { Images } from '../../image-store/images.ts';
import { type Progress, progressOf, progressSchema } from './progress.ts';
import { imageOf, versionSchema } from './rollout.ts';
import { readRollouts } from './store.ts';

/** GET lists the latest roll-out of each image, and POST starts or cancels one. */
export const rolloutsPath = '/rollouts';

export const readRequest = parser(() =>
  z.discriminatedUnion('action', [
    z.object({ action: z.literal('start'), version: versionSchema, excluded: z.array(z.string()) }),
    z.object({ action: z.literal('cancel'), image: z.string() }),
  ]),
);
export type RolloutRequest = ReturnType<typeof readRequest>;

const readProgress = parser(() => progressSchema);
const readProgressList = parser(() => z.array(progressSchema));

const timeoutMs = 30_000;
const work = 'carries out roll-outs';

/** Returns undefined if no server runs. Throws `serve.*`. */
export function fetchProgress(directory: string): Promise<readonly Progress[] | undefined> {
  return askServer(directory, { path: rolloutsPath, read: readProgressList, timeoutMs });
}

/** Returns what the server has last stored. Throws `rollout.damaged`. */
export function storedProgress(directory: string): readonly Progress[] {
  const images = new Images(directory, []);
  return readRollouts(directory).map((rollout) => progressOf(rollout, images.current(imageOf(rollout.version))));
}

/** Returns the latest roll-out of each image. Throws `serve.absent`. */
export async function requireProgress(directory: string): Promise<readonly Progress[]> {
  return (await fetchProgress(directory)) ?? refuseWithoutServer(work);
}

/** Throws `serve.absent`, and the server's refusals. */
export async function sendRequest(directory: string, request: RolloutRequest): Promise<Progress> {
  return (
    (await askServer(directory, { path: rolloutsPath, body: request, read: readProgress, timeoutMs })) ??
    refuseWithoutServer(work)
  );
}
