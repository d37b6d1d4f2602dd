// Remembers what templates have given, so that the next rendering of the farm repeats only what an edit has changed.
//
// A remembered file cannot be stale, because it is found by all that it was made from. Each rendering is watched for
// the values that it reads, such as `farm` or `users`, so no analysis of a template can be wrong. There are two levels:
// - All files of a template are reused if its bytes, name and mode are the same, and so are the values that it has read.
// - Otherwise, the file for a user, group or membership is reused if the template reads nothing but that account, and
//   the account is the same.
// A failure is not remembered.
import { hash } from 'node:crypto';
import { serialize } from 'node:v8';
import type { OverlayFile } from '../vfs/graft.ts';
import type { RenderedSource, RenderScope, Reuse } from './render.ts';
import { type Loop, loopOf, type RenderContext, type Scope, scopeInputs } from './scopes.ts';

/** The loops over accounts. A node's values are too large for a key, and nodes share most of their renderings anyway. */
const accountLoops: ReadonlySet<Loop | undefined> = new Set(['user', 'group', 'membership'] as const);

/** The record of a template's renderings, which a change of its bytes, name or mode discards. */
interface Template {
  /** The names of all values that it has ever read. */
  readonly reads: Set<string | symbol>;
  /** The files of its last rendering, while it reads only their accounts. */
  files?: ReadonlyMap<AccountId, OverlayFile | undefined>;
  /** Its last result, and the digests of its inputs then. */
  last?: { readonly result: RenderedSource; readonly inputs: readonly (readonly [string | symbol, string])[] };
}

/** An object that stands for one account's values. */
type AccountId = object;

export class RenderMemory {
  private readonly templates = new Generations<Template>();
  private readonly accounts = new Map<Loop, Generations<AccountId>>();

  /** Begins a rendering of the farm with these values. */
  begin(context: RenderContext): Reuse {
    for (const each of [this.templates, ...this.accounts.values()]) each.dropUnused();
    const digests = new Map<string | symbol, string>();
    // JSON would repeat the lists that nodes share for each of them.
    const digestOf = (name: string | symbol): string =>
      digests.getOrInsertComputed(name, () => hash('sha256', serialize(Reflect.get(context, name))));
    const byScope = new Map<Scope, AccountId>();
    const idOf = (loop: Loop, scope: Scope): AccountId =>
      byScope.getOrInsertComputed(scope, () =>
        this.accounts
          .getOrInsertComputed(loop, () => new Generations())
          .get(JSON.stringify(Reflect.get(scope.values, loop)), () => ({})),
      );

    return (source, render) => {
      const { body, ...rest } = source;
      if (body.kind !== 'template') return render();
      const key = JSON.stringify([rest, body.bytes.toString('latin1')]);
      const template = this.templates.get(key, () => ({ reads: new Set() }));
      if (template.last?.inputs.every(([name, digest]) => digestOf(name) === digest)) return template.last.result;
      const result = render((each) => watched(template, loopOf(source.path), each, idOf));
      const inputs = [...scopeInputs(source.path), ...template.reads].map((name) => [name, digestOf(name)] as const);
      if (result.fault === undefined) template.last = { result, inputs };
      return result;
    };
  }
}

/** Returns a `render` that notes what the template reads, and reuses the files of unchanged accounts. */
function watched(
  template: Template,
  loop: Loop | undefined,
  render: RenderScope,
  idOf: (loop: Loop, scope: Scope) => AccountId,
): RenderScope {
  const { reads } = template;
  const watcher: ProxyHandler<object> = {
    get(values, name) {
      if (name !== loop) reads.add(name);
      return Reflect.get(values, name);
    },
  };
  const renderWatched: RenderScope = (scope) => render({ ...scope, values: new Proxy(scope.values, watcher) });
  if (loop === undefined || !accountLoops.has(loop)) return renderWatched;
  const earlier = template.files;
  const files = new Map<AccountId, OverlayFile | undefined>();
  template.files = files;
  return (scope) => {
    if (reads.size > 0) return renderWatched(scope);
    const id = idOf(loop, scope);
    const file = earlier?.has(id) ? earlier.get(id) : renderWatched(scope);
    files.set(id, file);
    return file;
  };
}

/** A map that keeps only the entries that are still asked for. */
class Generations<Value> {
  private earlier = new Map<string, Value>();
  private used = new Map<string, Value>();

  get(key: string, make: () => Value): Value {
    return this.used.getOrInsertComputed(key, () => this.earlier.get(key) ?? make());
  }

  /** Does nothing if no entry was asked for since the last call. */
  dropUnused(): void {
    if (this.used.size === 0) return;
    this.earlier = this.used;
    this.used = new Map();
  }
}
