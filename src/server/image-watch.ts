// Monitors the nodes' images and logs each missing or damaged one once, as well as changes of their accounts' ids.

import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { SharedRun } from '../base/disk/shared-run.ts';
import { errorMessage } from '../base/errors.ts';
import type { Log } from '../base/log.ts';
import { imagesDirectory } from '../config/directory.ts';
import { nextVersions, nodeIdChangeFindings } from '../doctor/images/id-changes.ts';
import { runInWorker } from '../host/workers/run-in-worker.ts';
import { commonInitramfsFile } from '../image/boot/common-initramfs.ts';
import { partsFile, partsIndexFile } from '../image/boot/initramfs-parts.ts';
import { squashfsFile } from '../image/manifest.ts';
import type { ImageProblems } from '../image-store/image-faults.ts';
import type { Images } from '../image-store/images.ts';
import { makeImageHint } from '../image-store/make-image-hint.ts';
import { imagesOf } from '../overlays/file-owners.ts';
import { overlayLayout } from '../overlays/layout.ts';
import type { FollowedFarm, Published } from '../overlays/live.ts';

const pollIntervalMs = 2000;
const watched = [
  '.',
  'manifest.json',
  'root.mtree',
  'kernel',
  'initramfs',
  commonInitramfsFile,
  partsFile,
  partsIndexFile,
  squashfsFile,
];
const noProblems: ImageProblems = { damaged: [], misplaced: [], outdated: [] };

export class ImageWatch {
  faults: ImageProblems = noProblems;
  private readonly live: FollowedFarm;
  private readonly images: Images;
  private readonly log: Log;
  private timer: NodeJS.Timeout | undefined;
  /** The configuration and image file timestamps at the last check. */
  private checked: { readonly published: Published; readonly stamps: string } | undefined;
  /** The images and the overlay's layout in which the last worker has found no fault. */
  private sound: string | undefined;
  /** Problems from the last check. */
  private logged: ReadonlySet<string> = new Set();
  /** The version that each node would have booted at the last check. */
  private versions: ReadonlyMap<string, string> = new Map();

  constructor(live: FollowedFarm, images: Images, log: Log) {
    this.live = live;
    this.images = images;
    this.log = log;
  }

  /** Resolves after the first check. */
  start(): Promise<void> {
    const checks = new SharedRun(() =>
      this.check().catch((error: unknown) => this.log('error', 'image.unchecked', { error: errorMessage(error) })),
    );
    this.timer = setInterval(() => checks.schedule(), pollIntervalMs).unref();
    checks.schedule();
    return checks.done;
  }

  private async check(): Promise<void> {
    const { directory, published } = this.live;
    const names = imagesOf(published.farm.nodes);
    const paths = names.flatMap((name) =>
      watched.map((file) => join(imagesDirectory(directory), name, 'current', file)),
    );
    const stamps = (
      await Promise.all(paths.map((path) => stat(path).then(({ ino, ctimeMs }) => `${ino} ${ctimeMs}`, errorMessage)))
    ).join();
    if (this.checked?.published === published && this.checked.stamps === stamps) return;
    this.checked = { published, stamps };
    const isAnyBuilt = names.some((name) => this.images.current(name) !== undefined);
    const inputs = JSON.stringify([names, stamps, overlayLayout(published.overlay)]);
    if (inputs !== this.sound) {
      this.faults = isAnyBuilt
        ? await runInWorker('imageFaults', { directory, names, overlay: published.overlay })
        : noProblems;
      this.sound = this.faults.damaged.length + this.faults.misplaced.length === 0 ? inputs : undefined;
    }
    this.logProblems(published);
    const versions = nextVersions(published.farm);
    for (const { message, hint } of nodeIdChangeFindings(directory, this.versions, versions))
      this.log('warn', 'image.ids-changed', { reason: message, hint });
    this.versions = versions;
  }

  private logProblems({ farm: { nodes } }: Published): void {
    const { log, images, faults, logged } = this;
    const found = new Set<string>();
    this.logged = found;
    const isUnreported = (what: string): boolean => {
      found.add(what);
      return !logged.has(what);
    };
    for (const { image, error, hint } of faults.damaged)
      if (isUnreported(error)) log('error', 'image.damaged', { image, error, hint });
    for (const { file, error, hint, kept } of faults.misplaced)
      if (isUnreported(error)) log('error', 'config.rejected', { file, error, hint, kept });
    const inMemory = imagesOf(nodes.filter(({ profile }) => profile.root === 'ram'));
    for (const image of imagesOf(nodes).filter((name) => !faults.damaged.some((each) => each.image === name))) {
      const version = images.current(image);
      const hint = makeImageHint(this.live.directory, image);
      if (version === undefined && isUnreported(image)) log('warn', 'image.missing', { image, remedy: hint });
      const lacksRoot = version !== undefined && inMemory.includes(image) && images.packedRoot(version) === undefined;
      if (lacksRoot && isUnreported(version)) log('warn', 'image.no-ram-root', { image, version, remedy: hint });
    }
  }

  close(): void {
    clearInterval(this.timer);
  }
}
