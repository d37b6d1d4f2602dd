// Creates missing homes in a worker thread, at startup and on configuration changes.

import { lstat, readdir } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { ipv4 } from '../base/addresses.ts';
import { SharedRun } from '../base/disk/shared-run.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { SerialQueue } from '../base/serial-queue.ts';
import { sharedDirectory } from '../config/directory.ts';
import { diskHolding, missingDisks, rememberDisks, requireOwnDisks, servedParts } from '../config/disks/missing.ts';
import { type Farm, serverName, tagClient } from '../config/farm.ts';
import { runInWorker } from '../host/workers/run-in-worker.ts';
import type { Images, ImageVersion } from '../image-store/images.ts';
import type { FollowedFarm } from '../overlays/live.ts';
import { type RequestedHome, type SharedHome, sharedHomes, skeletonFiles } from '../users/homes.ts';
import type { HomesMade, WantedHome } from '../users/make-homes.ts';
import { canServeAllUsers } from '../vfs/disk/open-disk-tree.ts';
import type { FeatureService } from './feature-server.ts';

/** Polling interval while homes wait for an image build. */
const pollIntervalMs = 2000;
/** Homes per worker; shutdown waits for the current one. */
const batchSize = 100;

export const permissionHint =
  'run farm serve as root, or as the service that farm unit --user NAME creates now that a path is shared';
export const retryHint = 'then save farm.yaml again, or restart farm serve';
const hints: Readonly<Record<string, string>> = {
  EPERM: permissionHint,
  EACCES: permissionHint,
  EINVAL: permissionHint, // the owner is unmapped in this user namespace
  ENOTDIR: `a file or symlink is in the place of the home directory; remove it, ${retryHint}`,
  'archive.blocked': `move it away, ${retryHint}`,
  'image.damaged': `build the image again, ${retryHint}`,
};

export class HomeWatch {
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly features: readonly FeatureService[];
  private readonly log: Log;
  /** Returns true while a directory is replaced under the server. A new home could then pass for the user's. */
  private readonly isReplaced: () => boolean;
  private readonly checks: SharedRun;
  /** Homes are made one at a time. */
  private readonly turns = new SerialQueue();
  private timer: NodeJS.Timeout | undefined;
  private readonly closing = new AbortController();
  /** Problems from the last check. */
  private logged: ReadonlySet<string> = new Set();

  constructor(
    live: FollowedFarm,
    images: Images,
    features: readonly FeatureService[],
    log: Log,
    isReplaced = () => false,
  ) {
    this.isReplaced = isReplaced;
    this.live = live;
    this.images = images;
    this.features = features;
    this.log = log;
    this.checks = new SharedRun(() =>
      this.turns
        .run(() => this.check())
        .catch((error: unknown) => log('error', 'homes.unchecked', { error: errorMessage(error) })),
    );
  }

  start(): void {
    this.live.onPublish(() => this.checks.schedule());
    this.checks.schedule();
  }

  /** Creates a home unless it exists. Returns the reason if it cannot. */
  makeHome(home: RequestedHome): Promise<string | undefined> {
    return this.turns.run(async () => {
      const { directory, published } = this.live;
      if (this.closing.signal.aborted) return 'the server is stopping';
      if (this.isReplaced()) return 'a directory of the farm was replaced under the running server';
      requireOwnDisks(directory, [sharedDirectory('', join(home.shared, home.within))]);
      const image = this.images.current(home.profile.image);
      if (image === undefined) return `image ${home.profile.image} is not built`;
      const [failure] = await this.make([wantedHome(published.farm, home, image)]);
      if (failure !== undefined)
        this.log('error', 'homes.unmade', { users: [failure.user], error: failure.error, hint: hints[failure.code] });
      return failure?.error;
    });
  }

  private async check(): Promise<void> {
    clearTimeout(this.timer);
    if (this.isReplaced()) {
      this.timer = setTimeout(() => this.checks.schedule(), pollIntervalMs).unref();
      return;
    }
    const { directory, published } = this.live;
    const missing = missingDisks(directory, servedParts(published.farm));
    rememberDisks(directory, servedParts(published.farm));
    const wanted: WantedHome[] = [];
    const waiting: SharedHome[] = [];
    for (const home of await unlistedHomes(directory, sharedHomes(published.farm))) {
      if (this.closing.signal.aborted) return;
      const path = sharedDirectory(directory, home.user.home);
      if ((await exists(path)) || diskHolding(missing, path)) continue;
      const image = this.images.current(home.profile.image);
      if (image === undefined) waiting.push(home);
      else wanted.push(wantedHome(published.farm, home, image));
    }
    const failed = canServeAllUsers()
      ? await this.make(wanted)
      : wanted.map(({ user }) => ({
          user,
          code: 'EPERM',
          error: 'farm serve lacks the privilege to make users the owners of their files',
        }));
    this.logProblems(failed, waiting);
    for (const feature of this.features)
      if ((await feature.afterHomes?.(this.closing.signal))?.hasMore) this.checks.schedule();
    if (waiting.length > 0 && !this.closing.signal.aborted)
      this.timer = setTimeout(() => this.checks.schedule(), pollIntervalMs).unref();
  }

  private async make(wanted: readonly WantedHome[]): Promise<HomesMade['failed']> {
    const { directory, published } = this.live;
    const all: HomesMade['failed'][number][] = [];
    for (let first = 0; first < wanted.length && !this.closing.signal.aborted; first += batchSize) {
      const homes = wanted.slice(first, first + batchSize);
      const tops = new Set(homes.map(({ shared }) => sharedDirectory(directory, shared)));
      // A new shared path begins as a copy of whatever the nodes have there.
      const skeleton = (await Promise.all(tops.values().map(exists))).every(Boolean)
        ? skeletonFiles(published.overlay)
        : undefined;
      const { made, failed, paths } = await runInWorker('makeHomes', {
        directory,
        overlay: skeleton ?? published.overlay,
        isSkeletonOnly: skeleton !== undefined,
        homes,
      });
      for (const { path, image, leftOut } of paths) {
        this.log('info', 'shared.made', {
          path,
          directory: sharedDirectory(directory, path),
          image,
          ...(leftOut.length > 0 && { leftOut }),
        });
      }
      if (made.length > 0) this.log('info', 'homes.made', { users: made });
      all.push(...failed);
    }
    return all;
  }

  /** Logs each problem once, however many users it affects. */
  private logProblems(failed: HomesMade['failed'], waiting: readonly SharedHome[]): void {
    const errors = new Map(failed.map(({ code, error }) => [code, error]));
    const unbuilt = new Set(waiting.map(({ profile }) => profile.image));
    for (const [code, error] of errors) {
      const users = failed.filter((each) => each.code === code).map(({ user }) => user);
      if (!this.logged.has(code))
        this.log('error', 'homes.unmade', {
          users,
          error,
          hint: hints[code] ?? `check the disk that holds shared/, ${retryHint}`,
        });
    }
    for (const image of unbuilt)
      if (!this.logged.has(image)) this.log('warn', 'homes.waiting', { image, remedy: `farm image build ${image}` });
    this.logged = new Set([...errors.keys(), ...unbuilt]);
  }

  async close(): Promise<void> {
    this.closing.abort();
    clearTimeout(this.timer);
    await this.checks.done;
    await this.turns.drained();
  }
}

/** An error counts as absence, since making the home will report it with the path. */
function exists(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    () => false,
  );
}

/** Leaves out the homes that their parent directories list, which is much quicker than looking for each. */
async function unlistedHomes(directory: string, homes: readonly SharedHome[]): Promise<readonly SharedHome[]> {
  const listed = new Map<string, ReadonlySet<string>>();
  for (const parent of new Set(homes.map(({ user }) => dirname(user.home))))
    listed.set(parent, new Set(await readdir(sharedDirectory(directory, parent)).catch(() => [])));
  return homes.filter(({ user: { home } }) => listed.get(dirname(home))?.has(basename(home)) !== true);
}

/** All nodes share a home, so tags are resolved for profile and user only. */
function wantedHome(
  farm: Farm,
  { user: { name, uid, gid }, shared, within, profile }: RequestedHome,
  image: ImageVersion,
): WantedHome {
  const server = tagClient(farm, { name: serverName(farm), address: ipv4('0.0.0.0'), profile, tags: profile.tags });
  return { user: name, uid, gid, shared, within, image, client: { ...server, user: { uid, gids: [gid] } } };
}
