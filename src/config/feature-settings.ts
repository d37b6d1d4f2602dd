// The interface of a feature's keys in farm.yaml, and of what follows from them.

import type * as z from 'zod';
import type { ValidationIssue } from '../base/validation-errors.ts';
import type { Recipe } from '../image/recipe.ts';
import type { ConfigWarning, Farm, Network, Profile, Room } from './farm.ts';
import type { UserAccount } from './users/accounts.ts';

/** The values of the keys in `Shape`, and whatever else farm.yaml has in the same map. */
type Values<Shape extends z.ZodRawShape> = z.output<z.ZodObject<Shape>> & Readonly<Record<string, unknown>>;

/** The top level of farm.yaml, as a feature with these keys sees it. */
type Config<
  Keys extends z.ZodRawShape,
  UserKeys extends z.ZodRawShape,
  GroupKeys extends z.ZodRawShape,
> = Values<Keys> & {
  readonly users: Readonly<Record<string, Values<UserKeys>>>;
  readonly groups: Readonly<Record<string, Values<GroupKeys> & { readonly gid: number }>>;
};

/** The details that `farm user` shows of a user, besides the account. */
export interface UserDescription {
  /** Further keys for `--json`. */
  readonly json?: object;
  /** Follows the name in lists and on password slips. */
  readonly label?: string | undefined;
  /** Is added to the slips of users who have the same name and label. */
  readonly distinction?: string | undefined;
}

export interface Port {
  readonly protocol: 'tcp' | 'udp';
  readonly port: number;
  /** True if only nodes use the port, which they then reach as the farm's trust policy says. */
  readonly isForNodes?: boolean;
}

/** Another machine that the farm relies on. */
export interface NamedAddress {
  /** Its IPv4 address; a name is ignored. */
  readonly host: string;
  /** Completes "the address of", as in `the printer`. */
  readonly role: string;
}

export interface InitQuestion {
  readonly intro?: string;
  readonly text: string;
}

/** A key that `farm init` writes, and switches for an option of the same name or after a yes to its question. */
export interface InitSwitch {
  readonly key: string;
  readonly place: 'farm' | 'network';
  readonly comment: string;
  /** The help of the option `--no-KEY`, if the key is on by default. Any other key is written as a comment. */
  readonly offHelp?: string;
  /** True if the key is left out where another DHCP server gives out the addresses. */
  readonly needsFullDhcp?: boolean;
  /** The comment lines that follow the key. */
  readonly furtherComments?: readonly string[];
  /** Returns what the administrator should know about the new farm. */
  readonly notice?: (farm: Farm) => string | undefined;
  readonly optionHelp: string;
  /** Returns undefined if the key is switched already, or makes no sense on this machine. */
  readonly question: (farm: Farm) => Promise<InitQuestion | undefined>;
  /** Returns the Debian packages that the server lacks for this key. */
  readonly missingPackages: (farm: Farm) => Promise<readonly string[]>;
}

export interface FeatureSettings<
  Keys extends z.ZodRawShape = z.ZodRawShape,
  NetworkKeys extends z.ZodRawShape = z.ZodRawShape,
  UserKeys extends z.ZodRawShape = z.ZodRawShape,
  GroupKeys extends z.ZodRawShape = z.ZodRawShape,
  ProfileKeys extends z.ZodRawShape = z.ZodRawShape,
  RoomKeys extends z.ZodRawShape = z.ZodRawShape,
> {
  /** The schemas of the feature's top-level keys. */
  readonly keys?: Keys;
  /** The schemas of its keys in each network. */
  readonly networkKeys?: NetworkKeys;
  /** The schemas of its keys in each profile. They must be optional, since a default would hide an inherited value. */
  readonly profileKeys?: ProfileKeys;
  /** The schemas of its keys in each room. They must be optional, since a room need not be listed. */
  readonly roomKeys?: RoomKeys;
  /** The schemas of its keys in each user, and in each group. */
  readonly userKeys?: UserKeys;
  readonly groupKeys?: GroupKeys;
  /** The schemas of the maps below its keys, by path, from which a mistyped key gets a suggestion. */
  readonly maps?: Readonly<Record<string, z.ZodObject>>;
  /** Returns the fields that the feature adds to `Farm` (by `declare module`), or changes there. */
  toFarm?(config: Config<Keys, UserKeys, GroupKeys>, farm: Farm): Partial<Farm>;
  /** Does the same for each network, before `toFarm`. */
  toNetwork?(config: Values<Keys>, text: Values<NetworkKeys>, network: Network): Partial<Network>;
  /**
   * Returns the optional fields that it adds to a `Profile`. Each of `values` is from the nearest profile that sets it.
   * For values that add up, `lineage` has the profile and its ancestors, the nearest first.
   */
  toProfile?(
    values: Values<ProfileKeys>,
    lineage: readonly Values<ProfileKeys>[],
    config: Values<Keys>,
  ): Partial<Profile>;
  /** Returns the optional fields that it adds to a `Room`. */
  toRoom?(values: Values<RoomKeys>, config: Values<Keys>): Partial<Room>;
  /** Returns the errors that no single key's schema can find. */
  check?(config: Config<Keys, UserKeys, GroupKeys>, farm: Farm): readonly ValidationIssue[];
  /** Returns values that templates find under `farm`. `secret` is state/key. */
  templateValues?(farm: Farm, secret: Buffer): object;
  /** Returns the files and directories of the farm's overlay that no node gets, such as `etc/sssd`. */
  serverOnlyPaths?(farm: Farm): readonly string[];
  /** Returns warnings about the administrator's files that name nodes which a command has renamed or removed. */
  lostNodeWarnings?(farm: Farm, lost: ReadonlySet<string>): Promise<readonly ConfigWarning[]>;
  /** Returns, by key, values for whose change the server asks for a restart. For a whole key, use `needsRestart`. */
  startupValues?(farm: Farm): Readonly<Record<string, unknown>>;
  /** Returns the server's ports that the firewall must open to a network. */
  ports?(farm: Farm, network: Network): readonly Port[];
  /** Returns the machines whose addresses farm must give to no node. */
  namedAddresses?(farm: Farm): readonly NamedAddress[];
  /** Returns the recipe with what the feature needs in the nodes' images. */
  completeRecipe?(recipe: Recipe, farm: Farm): Recipe;
  describeUser?(user: UserAccount): UserDescription;
  readonly initSwitch?: InitSwitch;
}

/** Returns `settings` unchanged. It lets TypeScript infer the type of `config` from the keys. */
export function defineSettings<
  Keys extends z.ZodRawShape,
  NetworkKeys extends z.ZodRawShape,
  UserKeys extends z.ZodRawShape,
  GroupKeys extends z.ZodRawShape,
  ProfileKeys extends z.ZodRawShape,
  RoomKeys extends z.ZodRawShape,
>(settings: FeatureSettings<Keys, NetworkKeys, UserKeys, GroupKeys, ProfileKeys, RoomKeys>): FeatureSettings {
  return settings;
}

/** Returns the error for two keys that cannot be used together. */
export function exclusionError(key: string, other: string, reason: string): ValidationIssue {
  return { path: [key], message: `\`${key}\` and \`${other}\` exclude each other: ${reason}` };
}
