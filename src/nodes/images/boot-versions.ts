// Gathers the features' facts about a node's versions, from which next-boot.ts decides.
//
// Features keep their choices on disk, and name the versions with `HeldVersion`, so that `farm image gc` keeps them.
import type { Node } from '../../config/farm.ts';
import type { Images, ImageVersion } from '../../image-store/images.ts';
import type { NextBoot } from '../machines/status-response.ts';
import { type Assignment, type BootCircumstances, nextBoot, type TrialOutcome } from './next-boot.ts';

/** A feature's say in the version that a node boots. The methods run for each DHCP request, and must be quick. */
export interface VersionPolicy {
  /** Returns the version that the node is meant to boot, if that is not the `current` one of its image. */
  assign?(node: Node, current: ImageVersion): Assignment | undefined;
  /** Returns a version that the feature is spreading, but does not assign to this node now. */
  upcoming?(node: Node, current: ImageVersion): Assignment | undefined;
  /** Returns undefined if the version is not on trial on this node, and the node has not been up on it either. */
  trialOf?(node: Node, version: ImageVersion): TrialOutcome | undefined;
  /** Forgets the failures of a version, so that nodes try it again. */
  retry?(version: ImageVersion): void;
  /** Returns further kernel arguments for a normal boot of this version. They follow the profile's. */
  kernelArgs?(node: Node, version: ImageVersion): readonly string[];
}

/** A version that a feature needs, although it may not be current. */
export interface HeldVersion {
  readonly version: ImageVersion;
  /** A clause for `farm image gc`, such as `n[1-3] fell back to it`. */
  readonly reason: string;
  /** The nodes that boot it next, for `farm image list`. */
  readonly bootedBy?: readonly string[];
  /** True if no node boots it now. `farm image remove` then removes it without `--force`. */
  readonly isSpare?: boolean;
}

export class BootVersions {
  private readonly images: Pick<Images, 'current' | 'exists'>;
  private readonly policies: () => readonly VersionPolicy[];

  constructor(images: Pick<Images, 'current' | 'exists'>, policies: () => readonly VersionPolicy[]) {
    this.images = images;
    this.policies = policies;
  }

  nextBoot(node: Node, circumstances: BootCircumstances = {}): NextBoot {
    const { image } = node.profile;
    const current = this.images.current(image);
    const ask = (method: 'assign' | 'upcoming'): readonly Assignment[] =>
      current === undefined ? [] : this.policies().flatMap((policy) => policy[method]?.(node, current) ?? []);
    // A version may have been removed with `--force`, and no node could boot it.
    const assignment = ask('assign').find(({ version }) => this.images.exists(version));
    return nextBoot({
      ...circumstances,
      image,
      current,
      assignment,
      upcoming: ask('upcoming')[0],
      trialOf: (version) => this.trialOf(node, version),
    });
  }

  /** Returns the version that the node gets if it boots now; undefined if its image is not built. */
  next(node: Node): ImageVersion | undefined {
    return this.nextBoot(node).version;
  }

  trialOf(node: Node, version: ImageVersion): TrialOutcome | undefined {
    return this.policies().flatMap((policy) => policy.trialOf?.(node, version) ?? [])[0];
  }

  retry(version: ImageVersion): void {
    for (const policy of this.policies()) policy.retry?.(version);
  }

  kernelArgs(node: Node, version: ImageVersion): readonly string[] {
    return this.policies().flatMap((policy) => policy.kernelArgs?.(node, version) ?? []);
  }
}
