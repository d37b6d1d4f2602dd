// Says that a directory was replaced under the server, where its files are, and what to do.
import { relative } from 'node:path';
import type { Log } from '../../../base/log.ts';
import { shellWord } from '../../../base/shell.ts';
import type { Obstacle, ObstacleText } from '../obstacle.ts';
import type { HeldDirectory } from './held-directory.ts';
import { acceptLossHint } from './outdated.ts';

/** The command copies only what is missing or newer, so it cannot undo what nodes save once the server goes on. */
export function copyCommand({ ownPath, path }: HeldDirectory): string {
  return `cp -aux --remove-destination ${ownPath}/. ${shellWord(path)}`;
}

/** `effect` says what nodes notice meanwhile. Returns nothing for a directory that is in place. */
export function replacementObstacles(farm: string, directory: HeldDirectory, effect: string): readonly Obstacle[] {
  const { replacement } = directory;
  if (replacement === undefined) return [];
  const name = relative(farm, directory.path);
  const obstacle = (text: ObstacleText): Obstacle => ({ check: 'disks', replaced: directory.path, ...text });
  if (replacement.kind === 'unexamined')
    return [
      obstacle({
        message: `${name} was replaced under the running server, which is comparing the new directory with the former one; ${effect}`,
        hint: 'wait: the server goes on by itself if the new directory has all files',
      }),
    ];
  if (replacement.kind === 'failed')
    return [
      obstacle({
        message: `the disk of ${name} has failed and is no longer mounted there; ${effect}`,
        hint: `mount that disk again, and the server goes on by itself. If it cannot be mounted, stop the server, mount it, and start the server. To use another disk instead, also run: ${acceptLossHint(name)}`,
      }),
    ];
  const restart = `To go on without those files, run ${acceptLossHint(name)}, and restart the server`;
  if (replacement.kind === 'absent')
    return [
      obstacle({
        message: `${name} was moved, deleted or unmounted under the running server; ${effect}`,
        hint: `put it back, and the server goes on by itself. Until the server ends, the former directory is at ${directory.ownPath}. ${restart}`,
      }),
    ];
  const text = (file: string): ObstacleText => ({
    message: `${name} was replaced or unmounted under the running server, and what is there now lacks ${file}, or has another version of it; ${effect}`,
    hint: `until the server ends, all that nodes have saved is in ${directory.ownPath}. ${restart}. If only modes or ACLs differ, copy with rsync -aHAXux. Otherwise undo the mount, unmount or move, or complete the copy, and the server goes on by itself: ${copyCommand(directory)}`,
  });
  const file = Buffer.from(replacement.path.slice(1), 'latin1').toString();
  return [{ ...obstacle(text(file)), anonymous: text('a file') }];
}

/** Logs each change of what is known about a replaced directory once. */
export class ReplacementLog {
  private readonly log: Log;
  private readonly logged = new Map<string, string>();

  constructor(log: Log) {
    this.log = log;
  }

  /** `obstacles` is empty once the directory is in place again. */
  update({ path, replacement }: HeldDirectory, [obstacle]: readonly Obstacle[]): void {
    if (obstacle === undefined) {
      if (this.logged.delete(path)) this.log('info', 'disk.returned', { path });
    } else if (this.logged.get(path) !== replacement?.kind) {
      this.logged.set(path, replacement?.kind ?? '');
      this.log('error', 'disk.replaced', { path, error: obstacle.message, hint: obstacle.hint });
    }
  }

  adopted({ path }: HeldDirectory): void {
    this.logged.delete(path);
    this.log('warn', 'disk.adopted', { path });
  }
}
