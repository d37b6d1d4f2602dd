// Reads Slurm's power saving requests, and detects nodes in use outside the queue, which must stay on.

import { rmSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { unlessMissing } from '../../base/disk/async-fs.ts';
import { readJson } from '../../base/json/read.ts';
import { listParser, text } from '../../base/json/schemas.ts';
import { expandNames } from '../../config/host-range.ts';
import { powerHolder } from '../../nodes/images/next-boot.ts';
import { isReporting } from '../../nodes/machines/status.ts';
import type { NodeStatus } from '../../nodes/machines/status-response.ts';
import { usesOf } from '../../nodes/machines/use.ts';
import { readFiles } from './sync-files.ts';

export interface BatchPowerRequest {
  readonly order: 'on' | 'off';
  readonly nodes: readonly string[];
}

/** Returns true if the node is reserved, within its opening hours, or in use in a way that Slurm cannot see. */
export function mustStayOn(status: NodeStatus): boolean {
  const holder = powerHolder(status);
  if (holder === 'reservation') return true;
  const isUsed = usesOf(status).some((use) => use !== 'batch-job');
  return isReporting(status) && (isUsed || holder === 'open-room');
}

const parseMembers = listParser(() => text);

/** Returns the nodes that Slurm can put to sleep: those whose image has it. Throws `WireError` if the file is damaged. */
export async function readMembers(path: string): Promise<ReadonlySet<string>> {
  return new Set(readJson((await unlessMissing(readFile(path, 'utf8'))) ?? '[]', parseMembers));
}

/** Consumes the spooled requests. The last one per node wins. */
export function takePowerRequests(directory: string): readonly BatchPowerRequest[] {
  const last = new Map<string, string | undefined>();
  for (const [name, request] of readFiles(directory)) {
    rmSync(join(directory, name));
    const [order, list = ''] = request.trim().split(' ');
    // Split `n[1-3,7],gpu1` only at commas outside brackets.
    for (const node of list.split(/,(?![^[]*\])/).flatMap(expandNames)) last.set(node, order);
  }
  return (['on', 'off'] as const).map((order) => ({
    order,
    nodes: [...last.keys()].filter((node) => last.get(node) === order),
  }));
}
