// Answers the questions of a sealed node's /usr/lib/farm/directory-names, as getent(1) would.
import type { Group } from '../../../config/users/accounts.ts';
import type { NodeCall } from '../../../server/feature-server.ts';
import { linesOf, refusal } from '../../../server/passwords/node-passwords.ts';
import type { SssdClient } from './client.ts';
import type { Directory } from './directory.ts';

/** The most lookups of one node that may wait. During an outage, more would use up the connections for its logins. */
const maxWaiting = 16;

/** Takes `passwd`, `group` or `initgroups`, and a name or id. Any user of the node may ask. */
export function lookupCall(directory: Directory): NodeCall {
  const waiting = new Map<string, number>();
  const count = (node: string, change: number) => waiting.set(node, (waiting.get(node) ?? 0) + change);
  return async (request, { name: node }) => {
    const [database, bytes] = linesOf(request);
    const text = Buffer.from(bytes, 'latin1').toString();
    const key = /^\d{1,10}$/.test(text) && Number(text) < 2 ** 32 ? Number(text) : text;
    if (database !== 'passwd' && database !== 'group' && database !== 'initgroups')
      return refusal(400, 'POST passwd, group or initgroups, and a name or id');
    if ((waiting.get(node) ?? 0) >= maxWaiting) return refusal(429, 'too many lookups of this PC are waiting');
    count(node, 1);
    return directory
      .answer(async (sssd) => ({ kind: 'text', text: (await lines(directory, sssd, database, key)).join('') }))
      .finally(() => count(node, -1));
  };
}

async function lines(
  directory: Directory,
  sssd: SssdClient,
  database: 'passwd' | 'group' | 'initgroups',
  key: string | number,
): Promise<readonly string[]> {
  const groupLine = ({ name, gid }: Group) => `${name}:x:${gid}:\n`;
  if (database === 'group') {
    const group = await directory.group(sssd, key);
    return group === undefined ? [] : [groupLine(group)];
  }
  const user = await directory.user(sssd, key);
  if (user === undefined) return [];
  const { name, uid, gid, gecos, home, shell } = user;
  return database === 'passwd'
    ? [`${[name, 'x', uid, gid, gecos, home, shell].join(':')}\n`]
    : (await directory.groupsOf(sssd, name)).map(groupLine);
}
