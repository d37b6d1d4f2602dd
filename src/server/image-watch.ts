// Keeps an eye on the images that nodes boot, and logs once each that is missing or damaged.
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { sentence } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { aside } from '../farm/aside.ts';
import { imagesDirectory } from '../farm/config/directory.ts';
import type { ImageFaults } from '../farm/images/image-faults.ts';
import type { Images } from '../farm/images/images.ts';
import { imagesOf } from '../farm/published/file-owners.ts';
import type { FollowedFarm, Published } from '../farm/published/live.ts';
import { OneAtATime } from '../farm/published/one-at-a-time.ts';
import { squashfsFile } from '../image/built.ts';

/** Milliseconds between two looks whether an image has changed. */
const lookEvery = 2000;
const watched = ['.', 'manifest.json', 'root.mtree', 'kernel', 'initramfs', squashfsFile];
const noFaults: ImageFaults = { damaged: [], misplaced: [] };

export class ImageWatch {
  faults: ImageFaults = noFaults;
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly log: Log;
  private timer: NodeJS.Timeout | undefined;
  /** The farm and the times of the images' files at the last check. */
  private checked: { readonly published: Published; readonly stamps: string } | undefined;
  /** The troubles that the last check found; they are in the log already. */
  private told: ReadonlySet<string> = new Set();

  constructor(live: FollowedFarm, images: Images, log: Log) {
    this.live = live;
    this.images = images;
    this.log = log;
  }

  /** Resolves after the first check. */
  start(): Promise<void> {
    const looks = new OneAtATime(() => this.look().catch((error: unknown) => this.log('error', 'image.unchecked', { error: sentence(error) })));
    this.timer = setInterval(() => looks.ask(), lookEvery).unref();
    looks.ask();
    return looks.done;
  }

  private async look(): Promise<void> {
    const { directory, published } = this.live;
    const names = imagesOf(published.farm.nodes);
    const paths = names.flatMap((name) => watched.map((file) => join(imagesDirectory(directory), name, 'current', file)));
    const stamps = (await Promise.all(paths.map((path) => stat(path).then(({ ino, ctimeMs }) => `${ino} ${ctimeMs}`, sentence)))).join();
    if (this.checked?.published === published && this.checked.stamps === stamps) return;
    this.checked = { published, stamps };
    const isAnyBuilt = names.some((name) => this.images.current(name) !== undefined);
    this.faults = isAnyBuilt ? await aside('imageFaults', { directory, names, overlay: published.overlay }) : noFaults;
    this.tell(published);
  }

  private tell({ farm: { nodes } }: Published): void {
    const { log, images, faults, told } = this;
    const found = new Set<string>();
    this.told = found;
    const isNews = (what: string): boolean => {
      found.add(what);
      return !told.has(what);
    };
    for (const { image, error, hint } of faults.damaged) if (isNews(error)) log('error', 'image.damaged', { image, error, hint });
    for (const { file, error, hint, kept } of faults.misplaced) if (isNews(error)) log('error', 'config.rejected', { file, error, hint, kept });
    const inMemory = imagesOf(nodes.filter(({ profile }) => profile.root === 'ram'));
    for (const image of imagesOf(nodes).filter((name) => !faults.damaged.some((each) => each.image === name))) {
      const version = images.current(image);
      const remedy = `farm image build ${image}`;
      if (version === undefined && isNews(image)) log('warn', 'image.missing', { image, remedy });
      const lacksRoot = version !== undefined && inMemory.includes(image) && images.packedRoot(version) === undefined;
      if (lacksRoot && isNews(version)) log('warn', 'image.no-ram-root', { image, version, remedy });
    }
  }

  close(): void {
    clearInterval(this.timer);
  }
}
