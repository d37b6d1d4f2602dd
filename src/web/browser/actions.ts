// Web UI commands and their result messages.
import { foldNames } from '../../config/host-range.ts';
import type { CommandAnswer, Place, PowerResults } from '../schemas.ts';
import { callApi } from './api-client.ts';
import { byText, pluralize } from './format.ts';
import type { PowerAction, PowerPlan } from './power-actions.ts';

/** A line of a result. The names of `nodes` are put before its text. */
export interface ResultLine {
  readonly nodes?: readonly string[];
  readonly text: string;
  readonly hints?: readonly string[];
}

export interface Result {
  /** Only a result that is `done` goes away by itself. */
  readonly kind: 'done' | 'warned' | 'refused';
  readonly text: string;
  readonly lines?: readonly ResultLine[];
}

/** Shows a progress notice, then the result or error. A string is a success, and '' shows nothing. Never rejects. */
export type Act = (doing: string, work: Promise<string | Result>) => Promise<void>;

/** The most characters of node names in a title. */
const maxNamesLength = 40;

export function namesText(names: readonly string[]): string {
  const text = names.length > 4 ? foldNames(names) : names.join(', ');
  return text.length > maxNamesLength && names.length > 1 ? pluralize(names.length, 'machine') : text;
}

/** Lists each machine with the words of `farm power`: first the failures, then those that were skipped, then the rest. */
export async function power({ targets, skipped }: PowerPlan, order: PowerAction, ifIdle = false): Promise<Result> {
  const results = await callApi<PowerResults>('/power', { nodes: targets, order, ifIdle });
  const failed = results.filter(({ outcome }) => outcome.kind === 'failed');
  const others = results.filter(({ outcome }) => outcome.kind !== 'failed');
  const lines = [
    ...outcomeLines(failed),
    ...skipped.map(({ nodes, text }) => ({ nodes, text: `skipped, because ${text}` })),
    ...outcomeLines(others),
  ];
  const share = others.length === 0 ? '' : ` for ${failed.length} of ${results.length} machines`;
  if (failed.length > 0) return { kind: 'refused', text: `failed${share}`, lines };
  return { kind: 'done', text: `${namesText(targets)}: ${order} requested`, lines };
}

function outcomeLines(results: PowerResults): readonly ResultLine[] {
  return [...byText(results, ({ outcome }) => outcome.reason ?? outcome.detail)].map(([text, alike]) => ({
    nodes: alike.map(({ node }) => node),
    text,
    hints: [...new Set(alike.flatMap(({ outcome }) => outcome.remedy ?? []))],
  }));
}

/** Adds the warnings of a command to the message of its success. */
export function withWarnings(text: string, { warnings }: CommandAnswer): Result {
  return warnings === '' ? { kind: 'done', text } : { kind: 'warned', text, lines: [{ text: warnings.trimEnd() }] };
}

export async function boot(nodes: readonly string[], action: string, once: boolean): Promise<Result> {
  const text = `${namesText(nodes)}: ${once ? 'the next boot' : 'every boot'} is ${action}`;
  return withWarnings(text, await callApi<CommandAnswer>('/boot', { nodes, action, once }));
}

export async function setImage(nodes: readonly string[], image: string): Promise<Result> {
  const text = `${namesText(nodes)} will use the image ${image} from the next boot on`;
  return withWarnings(text, await callApi<CommandAnswer>('/image', { nodes, image }));
}

/** Migrates a job to `node`, or to its home node if undefined. */
export async function moveJob(id: string, node: string | undefined): Promise<string> {
  return `The job runs on ${(await callApi<{ node: string }>(`/jobs/${id}/move`, { node })).node} now`;
}

export async function savePlaces(places: ReadonlyMap<string, Place>): Promise<string> {
  await callApi('/places', { places: Object.fromEntries(places) });
  return 'The plan is saved in room.txt';
}

/** The answer has the name of the new node, which farm chooses if `name` is empty. */
export function addNode(mac: string, name: string): Promise<CommandAnswer & { readonly name: string }> {
  return callApi('/nodes', { mac, name: name === '' ? undefined : name });
}
