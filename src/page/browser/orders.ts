// The orders that the page gives, each with the sentence that tells its outcome.
import type { Place } from '../shapes.ts';
import { ask, Refusal } from './ask.ts';
import { counted } from './words.ts';

/** Shows that work is under way, and then its outcome or its refusal. Never rejects. */
export type Act = (doing: string, work: Promise<string>) => Promise<void>;

export type PowerWord = 'on' | 'off' | 'cycle' | 'shutdown' | 'restart';

interface Switched {
  readonly node: string;
  readonly outcome: { readonly kind: string; readonly reason?: string; readonly remedy?: string };
}

export function namesText(names: readonly string[]): string {
  return names.length > 4 ? counted(names.length, 'machine') : names.join(', ');
}

export async function power(nodes: readonly string[], order: PowerWord): Promise<string> {
  const failed = (await ask<readonly Switched[]>('/power', { nodes, order })).filter(({ outcome }) => outcome.kind === 'failed');
  const [first] = failed;
  if (first === undefined) return `${namesText(nodes)}: ${order} is ordered`;
  const others = failed.length > 1 ? `; it has failed for ${namesText(failed.slice(1).map(({ node }) => node))}, too` : '';
  throw new Refusal(`${first.node}: ${first.outcome.reason}${others}`, first.outcome.remedy);
}

export async function boot(nodes: readonly string[], action: string, once: boolean): Promise<string> {
  await ask('/boot', { nodes, action, once });
  return `${namesText(nodes)}: ${once ? 'the next boot' : 'every boot'} is ${action}`;
}

export async function giveImage(nodes: readonly string[], image: string): Promise<string> {
  await ask('/image', { nodes, image });
  return `${namesText(nodes)}: ${image} from the next boot on`;
}

/** `node` is undefined for the job's home. */
export async function moveJob(id: string, node: string | undefined): Promise<string> {
  return `The job runs on ${(await ask<{ node: string }>(`/jobs/${id}/move`, { node })).node} now`;
}

export async function place(places: ReadonlyMap<string, Place>): Promise<string> {
  await ask('/places', { places: Object.fromEntries(places) });
  return 'The plan is kept in room.txt';
}

/** Returns the name of the new node, which farm chooses if `name` is empty. */
export async function letIn(mac: string, name: string): Promise<string> {
  return (await ask<{ name: string }>('/nodes', { mac, name: name === '' ? undefined : name })).name;
}
