// Has the missing homes in shared paths made by another thread, when the server starts and whenever the farm changes.
import { lstat } from 'node:fs/promises';
import { ipv4 } from '../base/addresses.ts';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { aside } from '../farm/aside.ts';
import { sharedDirectory } from '../farm/config/directory.ts';
import { type Farm, serverName, tagClient } from '../farm/config/farm.ts';
import type { Images, ImageVersion } from '../farm/images/images.ts';
import type { FollowedFarm } from '../farm/published/live.ts';
import { OneAtATime } from '../farm/published/one-at-a-time.ts';
import { type SharedHome, sharedHomes } from '../farm/users/homes.ts';
import type { HomesMade, WantedHome } from '../farm/users/make-homes.ts';
import { mayShare } from '../tree/disk/open-disk-tree.ts';

/** Milliseconds between two looks whether an image that homes wait for has been built. */
const lookEvery = 2000;
/** Homes that one thread makes: a server that ends waits for that thread. */
const batchSize = 100;

const rights = 'run farm serve as root, or as the service that farm unit --user NAME makes now that a path is shared';
const again = 'then save farm.yaml again, or restart farm serve';
const hints: Readonly<Record<string, string>> = {
  EPERM: rights,
  EACCES: rights,
  EINVAL: rights, // root of a user's own namespace, which has no number for the owner
  ENOTDIR: `a file or symlink stands where the home needs a directory: remove it, ${again}`,
  'image.damaged': `build the image again, ${again}`,
};

export class HomeWatch {
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly log: Log;
  private readonly looks: OneAtATime;
  private timer: NodeJS.Timeout | undefined;
  private isClosed = false;
  /** The troubles of the last look; they are in the log already. */
  private told: ReadonlySet<string> = new Set();

  constructor(live: FollowedFarm, images: Images, log: Log) {
    this.live = live;
    this.images = images;
    this.log = log;
    this.looks = new OneAtATime(() => this.look().catch((error: unknown) => log('error', 'homes.unchecked', { error: sentence(error) })));
  }

  start(): void {
    this.live.onPublish(() => this.looks.ask());
    this.looks.ask();
  }

  private async look(): Promise<void> {
    clearTimeout(this.timer);
    const { directory, published } = this.live;
    const wanted: WantedHome[] = [];
    const waiting: SharedHome[] = [];
    for (const home of sharedHomes(published.farm)) {
      if (this.isClosed) return;
      // The attempt to make the home tells what is wrong with a path that cannot be looked at.
      const isThere = await lstat(sharedDirectory(directory, home.user.home)).then(
        () => true,
        () => false,
      );
      if (isThere) continue;
      const image = this.images.current(home.profile.image);
      if (image === undefined) waiting.push(home);
      else wanted.push(wantedHome(published.farm, home, image));
    }
    const failed = mayShare() ? await this.make(wanted) : wanted.map(({ user }) => ({ user, code: 'EPERM', error: 'this server may not give files to users' }));
    this.tell(failed, waiting);
    if (waiting.length > 0 && !this.isClosed) this.timer = setTimeout(() => this.looks.ask(), lookEvery).unref();
  }

  private async make(wanted: readonly WantedHome[]): Promise<HomesMade['failed']> {
    const { directory, published } = this.live;
    const all: HomesMade['failed'][number][] = [];
    for (let first = 0; first < wanted.length && !this.isClosed; first += batchSize) {
      const { made, failed, paths } = await aside('makeHomes', { directory, overlay: published.overlay, homes: wanted.slice(first, first + batchSize) });
      for (const { path, image, leftOut } of paths) {
        this.log('info', 'shared.made', { path, directory: sharedDirectory(directory, path), image, ...(leftOut.length > 0 && { leftOut }) });
      }
      if (made.length > 0) this.log('info', 'homes.made', { users: made });
      all.push(...failed);
    }
    return all;
  }

  /** Logs each trouble once, however many users have it. */
  private tell(failed: HomesMade['failed'], waiting: readonly SharedHome[]): void {
    const errors = new Map(failed.map(({ code, error }) => [code, error]));
    const unbuilt = new Set(waiting.map(({ profile }) => profile.image));
    for (const [code, error] of errors) {
      const users = failed.filter((each) => each.code === code).map(({ user }) => user);
      if (!this.told.has(code)) this.log('error', 'homes.unmade', { users, error, hint: hints[code] ?? `look at the disk of shared/, ${again}` });
    }
    for (const image of unbuilt) if (!this.told.has(image)) this.log('warn', 'homes.waiting', { image, remedy: `farm image build ${image}` });
    this.told = new Set([...errors.keys(), ...unbuilt]);
  }

  async close(): Promise<void> {
    this.isClosed = true;
    clearTimeout(this.timer);
    await this.looks.done;
  }
}

/** A home is for all nodes, so tagged names are resolved for the profile and the user, and for no node. */
function wantedHome(farm: Farm, { user: { name, uid, gid }, shared, within, profile }: SharedHome, image: ImageVersion): WantedHome {
  const server = tagClient(farm, { name: serverName(farm), address: ipv4('0.0.0.0'), profile, tags: profile.tags });
  return { user: name, uid, gid, shared, within, image, client: { ...server, user: { uid, gids: [gid] } } };
}
