// Collects the names that a farm knows: those of people, which a report never has, and those of nodes, profiles,
// networks and images. The second kind may be a pupil's or a class's too, so only generic ones are shown as they are.
import { recipeNames } from '../image/recipe.ts';
import type { KnownNames } from './text-filter.ts';

const genericName = /^(n|node|pc|cn|c|ws|lab|host|client|compute|gpu|vlan|net)-?\d{1,5}$/i;

/** A server's login such as `debian` or `farm` names nobody, and removing it would garble every message. */
const impersonalWords: readonly string[] = [
  'farm',
  'debian',
  'ubuntu',
  'root',
  'user',
  'server',
  'node',
  'nobody',
  'classes',
];

export interface FarmNames {
  /** Node names with their ids, where known. */
  readonly nodes: ReadonlyMap<string, unknown>;
  readonly profiles: readonly string[];
  readonly networks: readonly string[];
  readonly images: readonly string[];
  readonly imageVersions: readonly string[];
  /** Logins and names of groups. */
  readonly accounts: readonly string[];
  readonly fullNames: readonly string[];
}

export function knownNames(names: FarmNames, technical: ReadonlySet<string>): KnownNames {
  const words = [...names.accounts, ...names.fullNames.flatMap((name) => name.split(/[^\p{L}]+/u))];
  const personal = new Set(
    words.map((word) => word.toLowerCase()).filter((word) => word.length > 1 && !impersonalWords.includes(word)),
  );
  const aliases = new Map<string, string>();
  // An alias for a name such as `server` would replace that word in every message.
  const isGeneric = (name: string): boolean =>
    (technical.has(name.toLowerCase()) || genericName.test(name)) && !personal.has(name.toLowerCase());
  const addNumbered = (kind: string, list: readonly string[]): void => {
    for (const [index, name] of [...new Set(list)].entries())
      aliases.set(name, isGeneric(name) ? name : `${kind}#${index + 1}`);
  };
  addNumbered('profile', names.profiles);
  addNumbered('network', names.networks);
  addNumbered('image', names.images);
  for (const name of [...recipeNames(), ...names.imageVersions]) aliases.set(name, name);
  for (const [index, [name, id]] of [...names.nodes].entries())
    aliases.set(name, isGeneric(name) ? name : `node#${typeof id === 'number' ? id : `x${index + 1}`}`);
  return { technical, aliases, personal };
}
