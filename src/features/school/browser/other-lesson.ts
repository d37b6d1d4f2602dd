// Sends a request that acts on a room, and asks first if the server says that somebody else may be teaching there.
import { ApiError, callApi } from '../../../web/browser/api-client.ts';
import { t } from './texts.ts';

/** Returns undefined if the teacher does not want to go on. Throws `ApiError`. */
export async function callInRoom<Result>(path: string, body: object): Promise<Result | undefined> {
  try {
    return await callApi<Result>(path, body);
  } catch (error) {
    if (!(error instanceof ApiError) || error.code !== 'room.in-use') throw error;
    if (!confirm(t('Somebody else may be teaching in this room now. Go on?'))) return undefined;
    return callApi<Result>(path, { ...body, confirmed: true });
  }
}
