// Reads the mount points of `mounts` and `nfsd` in farm.yaml. /mfs shows them empty, so a self-contained job that left its home
// would no longer find the files there.
import { readFileSync } from 'node:fs';
import { unlessError } from '../../base/errors.ts';

/** Returns why self-contained jobs must stay on this node, if so. It also counts a mount that has not succeeded yet. */
export function whyMountsAreHidden(file = '/etc/farm/mounts'): string | undefined {
  const path = firstPath(file);
  return (
    path &&
    `its home mounts ${path} from another server, which a self-contained job could not see elsewhere; an ordinary job can move`
  );
}

/** Returns why this node's jobs can be neither saved nor served elsewhere, if so. Only farm's server knows `agentGroup`. */
export function whyAgentIsShutOut(file = '/etc/farm/nfsd'): string | undefined {
  const path = firstPath(file);
  return path && `its node mounts ${path} from nfsd, which does not let the agent open users' files`;
}

function firstPath(file: string): string | undefined {
  return unlessError(['ENOENT'], () => readFileSync(file, 'utf8'))?.match(/\S+/)?.[0];
}
