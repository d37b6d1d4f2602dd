// Indexes a directory's names to resolve each client's version of a file (docs/reference/tags.md).
// Stored names are hidden, or a node could read another's host key. Unlike in ClusterNFS, a version that the user may
// not read is not skipped, because a client has one name cache for all its users.

import { Versions } from './tagged-versions.ts';
import {
  type Directive,
  isHiddenName,
  parseDirective,
  parseTaggedName,
  plainOf,
  type TagClient,
  versionName,
} from './tags.ts';

/** The ALWAYS and CREATE rules for one name or a whole directory. */
type Rules = { readonly [rule in Directive['rule']]: ReadonlySet<Directive['as']> };

const noRules: Rules = { ALWAYS: new Set(), CREATE: new Set() };

/** Maps names, which are byte strings (latin1), to entries. */
export class TagIndex<Entry> {
  private readonly entries = new Map<string, Entry>();
  /** Tagged versions by plain (untagged) name; undefined in the common case of no tags. */
  private versions: Map<string, Versions> | undefined;
  /** Rules by plain name, with directory-wide rules under the empty string. Undefined if there are none. */
  private rules: Map<string, Rules> | undefined;
  /** Number of names with a tag for a user or a group. */
  private userTags = 0;

  /** Entries by stored (tagged) name, in insertion order. */
  get raw(): ReadonlyMap<string, Entry> {
    return this.entries;
  }

  /** True if any name has a user or group tag. */
  get byUser(): boolean {
    return this.userTags > 0;
  }

  /** True if any name is tagged; if not, stored names and plain names are the same. */
  get isTagged(): boolean {
    return this.versions !== undefined || this.rules !== undefined;
  }

  /** Adds a name, or replaces its entry. */
  add(name: string, entry: Entry): void {
    const isNew = !this.entries.has(name);
    this.entries.set(name, entry);
    if (!isNew || !name.endsWith('$$')) return;
    const tagged = parseTaggedName(name);
    if (tagged !== undefined) {
      this.versions ??= new Map();
      const versions = this.versions.getOrInsertComputed(tagged.plain, () => new Versions());
      versions.add(name, tagged.tag);
      if (tagged.tag.kind === 'uid' || tagged.tag.kind === 'gid') this.userTags++;
      return;
    }
    const directive = parseDirective(name);
    if (directive !== undefined) this.setRule(directive, true);
  }

  /** Removes a name. Returns false if it does not exist. */
  remove(name: string): boolean {
    if (!this.entries.delete(name)) return false;
    const tagged = parseTaggedName(name);
    if (tagged !== undefined) {
      const versions = this.versions?.get(tagged.plain);
      versions?.remove(name, tagged.tag);
      if (versions?.isEmpty === true) this.versions?.delete(tagged.plain);
      if (this.versions?.size === 0) this.versions = undefined;
      if (tagged.tag.kind === 'uid' || tagged.tag.kind === 'gid') this.userTags--;
      return true;
    }
    const directive = parseDirective(name);
    if (directive !== undefined) this.setRule(directive, false);
    return true;
  }

  private setRule({ plain, rule, as }: Directive, isSet: boolean): void {
    this.rules ??= new Map();
    const before = this.rules.get(plain) ?? noRules;
    const values = new Set(before[rule]);
    if (isSet) values.add(as);
    else values.delete(as);
    const after: Rules = { ...before, [rule]: values };
    if (after.ALWAYS.size + after.CREATE.size > 0) this.rules.set(plain, after);
    else this.rules.delete(plain);
    if (this.rules.size === 0) this.rules = undefined;
  }

  /**
   * Returns the applicable ALWAYS or CREATE value, if any. File rules override directory rules, and IP overrides
   * CLIENT, as in unfs3's cluster.c.
   */
  private directiveFor(plain: string, rule: Directive['rule']): Directive['as'] | undefined {
    if (this.rules === undefined) return undefined;
    for (const about of [plain, '']) {
      const values = this.rules.get(about)?.[rule];
      if (values?.has('IP') === true) return 'IP';
      if (values?.has('CLIENT') === true) return 'CLIENT';
    }
    return undefined;
  }

  /** Resolves a plain name to the stored name for `client`; undefined if no version applies. */
  stored(name: string, client: TagClient): string | undefined {
    const plain = plainOf(name);
    if (plain !== undefined && this.entries.has(plain) && !isHiddenName(plain)) return plain;
    if (!this.isTagged) return this.entries.has(name) ? name : undefined;
    const version = this.versions?.get(name)?.best(client);
    if (version !== undefined) return version;
    if (!this.entries.has(name) || isHiddenName(name)) return undefined; // tagged names are not directly accessible
    return this.directiveFor(name, 'ALWAYS') === undefined ? name : undefined;
  }

  /** Returns the entry that `client` gets under a plain name. `name$$$$` always means the file without a tag. */
  resolve(name: string, client: TagClient): Entry | undefined {
    if (!this.isTagged && !name.endsWith('$$$$')) return this.entries.get(name);
    const stored = this.stored(name, client);
    return stored === undefined ? undefined : this.entries.get(stored);
  }

  /** Returns a stored name without its tag; undefined unless it is the version that `client` sees. */
  shownName(stored: string, client: TagClient): string | undefined {
    if (!this.isTagged && !stored.endsWith('$$$$')) return stored;
    const plain = parseTaggedName(stored)?.plain ?? stored;
    return this.stored(plain, client) === stored ? plain : undefined;
  }

  /**
   * Returns the stored name for a write: the client's existing version, else the one ALWAYS or CREATE selects, else the
   * plain name. With CREATE this can differ from `stored`. Undefined for tagged names, which clients may not create.
   * The result may exceed NAME_MAX.
   */
  nameToCreate(name: string, client: TagClient): string | undefined {
    const plain = plainOf(name);
    if (plain !== undefined) return isHiddenName(plain) ? undefined : plain;
    if (isHiddenName(name)) return undefined;
    const version = this.versions?.get(name)?.best(client);
    if (version !== undefined) return version;
    const as = this.directiveFor(name, 'ALWAYS') ?? this.directiveFor(name, 'CREATE');
    return as === undefined ? name : versionName(name, as, client);
  }

  /** Returns all stored names that belong to a plain name, for `farm explain`. */
  candidates(plain: string): readonly string[] {
    return [...(this.versions?.get(plain)?.names() ?? []), ...(this.entries.has(plain) ? [plain] : [])];
  }
}
