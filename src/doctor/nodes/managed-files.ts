// Reports the files of nodes that keep farm.yaml from holding there, as the server last found them.
import { FarmError, systemCode } from '../../base/errors.ts';
import type { Farm } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { readGivenLines } from '../../overlays/managed/given-lines.ts';
import { nodesNeedingHomeKeys } from '../../overlays/managed/key-readers.ts';
import { readNotices } from '../../overlays/managed/notices.ts';
import { farmKeysPath, homeKeysPath } from '../../overlays/managed/root-keys.ts';
import type { Finding } from '../finding.ts';

const check = "nodes' files";

export async function managedFileFindings({
  directory,
  nodes,
}: Pick<Farm, 'directory' | 'nodes'>): Promise<readonly Finding[]> {
  const byMessage = new Map<string, { readonly hint: string; readonly names: string[] }>();
  for (const { name } of nodes) {
    for (const { message, hint } of readNotices(directory, name)) {
      const known = byMessage.getOrInsertComputed(message, () => ({ hint, names: [] }));
      known.names.push(name);
    }
  }
  const ofNodes = [...byMessage].map(
    ([message, { hint, names }]): Finding => ({
      check,
      state: 'warn',
      message: `${foldNames(names)}: ${message}`,
      hint,
    }),
  );
  return [
    ...(await recordFindings(directory)),
    ...ofNodes,
    ...homeKeyFindings(nodesNeedingHomeKeys(directory, { nodes })),
  ];
}

function homeKeyFindings(names: readonly string[]): readonly Finding[] {
  if (names.length === 0) return [];
  const message = `ssh_keys stay in /${homeKeysPath} too, until a boot of ${foldNames(names)} with an sshd that reads /${farmKeysPath}`;
  return [{ check, state: 'ok', message }];
}

async function recordFindings(directory: string): Promise<readonly Finding[]> {
  try {
    await readGivenLines(directory);
    return [];
  } catch (error) {
    if (error instanceof FarmError) return [{ check, state: 'warn', message: error.message, hint: error.hint }];
    if (systemCode(error) === 'EACCES') return []; // only the server's user can read it
    throw error;
  }
}
