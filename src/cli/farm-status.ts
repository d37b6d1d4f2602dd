// Fetches node status for CLI commands.

import { callServer, parseControlResponse } from '../config/edit/control-client.ts';
import { loadFeatureSettings } from '../config/features.ts';
import type { FarmStatus } from '../nodes/machines/status.ts';
import { readStatus } from '../nodes/machines/status-response.ts';

const timeoutMs = 5000;

/**
 * Queries the running server, or falls back to its state files. Only the fallback reads farm.yaml, which is slower than
 * the query.
 */
export async function fetchStatus(directory: string): Promise<FarmStatus> {
  const served = await fetchServedStatus(directory);
  if (served !== undefined) return served;
  const [{ lastStatus }] = await Promise.all([import('../nodes/machines/last-status.ts'), loadFeatureSettings()]);
  return lastStatus(directory);
}

/** Returns undefined if no server runs. */
export async function fetchServedStatus(directory: string): Promise<FarmStatus | undefined> {
  const reply = await callServer(directory, '/status', timeoutMs);
  return reply && parseControlResponse(reply, readStatus);
}
