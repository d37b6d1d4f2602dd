// Random file operations, applied both over NFS and to a model.
import { createHash } from 'node:crypto';
import type { Nfs3Client } from './nfs3-client.ts';

interface Kept {
  readonly bytes: Buffer;
  readonly mode: number;
}
export type State = ReadonlyMap<string, Kept>;

export type Action =
  | { readonly kind: 'write'; readonly name: string; readonly at: number; readonly bytes: Buffer }
  | { readonly kind: 'resize'; readonly name: string; readonly size: number }
  | { readonly kind: 'mode'; readonly name: string; readonly mode: number }
  | { readonly kind: 'rename'; readonly name: string; readonly to: string }
  | { readonly kind: 'remove'; readonly name: string };

/** Mode of new files. A shared tree creates files with this mode first, so an interrupted CREATE leaves it in place. */
const newMode = 0o600;
const names = ['a', 'b', 'c', 'd', 'e'];

export function choose(state: State, random: () => number): Action {
  const below = (end: number) => Math.floor(random() * end);
  const any = names[below(names.length)] ?? 'a';
  const there = [...state.keys()][below(state.size)];
  const kind = below(8);
  if (there === undefined || kind < 3)
    return { kind: 'write', name: any, at: below(12_000), bytes: Buffer.alloc(1 + below(5000), 1 + below(255)) };
  if (kind < 5) return { kind: 'resize', name: there, size: below(3) === 0 ? 0 : below(12_000) };
  if (kind === 5) return { kind: 'mode', name: there, mode: 0o600 + below(64) };
  return kind === 6 && there !== any ? { kind: 'rename', name: there, to: any } : { kind: 'remove', name: there };
}

export function changed(state: State, action: Action): State {
  const next = new Map(state);
  const { bytes, mode } = state.get(action.name) ?? { bytes: Buffer.alloc(0), mode: newMode };
  const sized = (size: number) =>
    Buffer.concat([bytes.subarray(0, size), Buffer.alloc(Math.max(0, size - bytes.length))]);
  if (action.kind === 'write') {
    const text = sized(Math.max(bytes.length, action.at + action.bytes.length));
    action.bytes.copy(text, action.at);
    next.set(action.name, { bytes: text, mode });
  } else if (action.kind === 'resize') next.set(action.name, { bytes: sized(action.size), mode });
  else if (action.kind === 'mode') next.set(action.name, { bytes, mode: action.mode });
  else next.delete(action.name);
  if (action.kind === 'rename') next.set(action.to, { bytes, mode });
  return next;
}

/** Performs one action, retrying failed calls and lost writes like a real client. */
export async function perform(client: Nfs3Client, root: Buffer, action: Action, isRepeated: boolean): Promise<void> {
  for (let tries = isRepeated ? 1 : 0; tries < 6; tries += 1) if (await isDone(client, root, action, tries > 0)) return;
  throw new Error(`${action.kind} ${action.name} fails again and again`);
}

const noEntry = 2;

async function isDone(client: Nfs3Client, root: Buffer, action: Action, isRepeated: boolean): Promise<boolean> {
  if (action.kind === 'remove' || action.kind === 'rename') {
    const { status } = await (action.kind === 'remove'
      ? client.remove(root, action.name)
      : client.rename(root, action.name, root, action.to));
    // NOENT shows that the first call took effect, not that it is durable; that takes another acknowledged directory
    // change.
    return (
      status === 0 || (isRepeated && status === noEntry && (await client.setattr(root, { mtime: 'now' })).status === 0)
    );
  }
  const { handle } =
    action.kind === 'write'
      ? await client.create(root, action.name, { mode: newMode })
      : await client.lookup(root, action.name);
  if (handle === undefined) return false;
  if (action.kind === 'resize') return (await client.setattr(handle, { size: action.size })).status === 0;
  if (action.kind === 'mode') return (await client.setattr(handle, { mode: action.mode })).status === 0;
  const written = await client.write(handle, action.at, action.bytes);
  const { status, verifier } = await client.commit(handle);
  return written.status === 0 && status === 0 && verifier?.equals(written.verifier ?? Buffer.alloc(0)) === true;
}

export async function found(client: Nfs3Client, root: Buffer): Promise<State> {
  const state = new Map<string, Kept>();
  for (const name of names) {
    const { handle } = await client.lookup(root, name);
    if (handle === undefined) continue;
    const { data = Buffer.alloc(0) } = await client.read(handle, 0, 65_536);
    const { attributes } = await client.getattr(handle);
    state.set(name, { bytes: data.subarray(0, attributes?.size ?? 0), mode: attributes?.mode ?? 0 });
  }
  return state;
}

export function described(state: State): Record<string, string> {
  return Object.fromEntries(
    [...state]
      .sort()
      .map(([name, { bytes, mode }]) => [
        name,
        `${mode.toString(8)} ${bytes.length} ${createHash('sha256').update(bytes).digest('hex').slice(0, 8)}`,
      ]),
  );
}
