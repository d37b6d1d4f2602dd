// Warns where a root in RAM loses what `forget` would keep. Pure.

import type { Farm, Node } from '../../config/farm.ts';
import { foldNames } from '../../config/host-range.ts';
import { usersWithPrivateHomes } from '../../config/users/private-homes.ts';
import type { Finding } from '../finding.ts';

export function forgetFindings({ nodes, users }: Farm): readonly Finding[] {
  const finding = (isAffected: (node: Node) => boolean, message: string, hint: string): readonly Finding[] => {
    const names = nodes.filter(isAffected).map(({ name }) => name);
    return names.length === 0
      ? []
      : [{ check: 'forget', state: 'warn', message: `${foldNames(names)}: ${message}`, hint }];
  };
  return [
    ...finding(
      ({ profile: { root, forget } }) => root === 'ram' && (forget?.except.length ?? 0) > 0,
      'a root in RAM keeps nothing, not even the paths in forget.except',
      'set `root: nfs`, or put those paths into `shared`',
    ),
    ...finding(
      ({ profile }) => profile.root === 'ram' && usersWithPrivateHomes(users, profile).length > 0,
      'a root in RAM keeps nothing, not even the homes that are in no shared path',
      'set `root: nfs`, or put the homes into `shared`',
    ),
  ];
}
