// Passes orders of `farm ctl` from the command to the server, over the control socket, and returns the nodes' answers.
import { FarmError, sentence, WireError } from '../base/errors.ts';
import { fields, list, oneOf, readJson, text, texts } from '../base/fields.ts';
import type { HttpAnswer } from '../boot/http/answers.ts';
import type { HttpRequest } from '../boot/http/server.ts';
import { readResult, wordsComplaint } from '../cluster/messages/server/orders.ts';
import type { Farm } from '../farm/config/farm.ts';
import { askServer } from '../farm/edit/ask-server.ts';
import { type Orders, type Outcome, orderPatience } from '../farm/machines/waiting-orders.ts';
import { selectNodes } from '../farm/select-nodes.ts';

/** The resource of the control socket that takes orders (POST). It answers when all nodes have answered, or had their time. */
export const ctlPath = '/ctl';

export interface CtlOrder {
  /** Names of nodes, or node sets. */
  readonly nodes: readonly string[];
  readonly words: readonly string[];
}

export interface CtlAnswer {
  readonly node: string;
  readonly outcome: Outcome;
}

export async function onCtl({ method, body }: HttpRequest, orders: Orders, { farm }: { readonly farm: Farm }): Promise<HttpAnswer> {
  if (method !== 'POST') return { kind: 'error', status: 405, message: 'orders are posted' };
  try {
    const { nodes, words } = readJson((body ?? Buffer.alloc(0)).toString(), readCtlOrder);
    const given = selectNodes(farm, nodes).map(async ({ name, id }): Promise<CtlAnswer> => ({ node: name, outcome: await orders.give(id, words) }));
    return { kind: 'json', value: await Promise.all(given) };
  } catch (error) {
    if (!(error instanceof FarmError || error instanceof WireError)) throw error;
    return { kind: 'error', status: 400, message: sentence(error) };
  }
}

const nodesMax = 65_535;

function readCtlOrder(value: unknown): CtlOrder {
  const from = fields(value, 'an order');
  const [nodes, words] = [texts(from, 'nodes', nodesMax), texts(from, 'words', nodesMax)];
  const complaint = wordsComplaint(words);
  if (complaint !== undefined) throw new FarmError('usage', complaint);
  return { nodes, words };
}

function readCtlAnswer(value: unknown): CtlAnswer {
  const from = fields(value, 'an answer');
  const outcome = fields(from.get('outcome'), 'outcome');
  const isDone = oneOf(outcome, 'kind', ['done', 'silent']) === 'done';
  return { node: text(from, 'node'), outcome: isDone ? { kind: 'done', ...readResult(from.get('outcome')) } : { kind: 'silent' } };
}

/** Sends the order to the running server. Throws `FarmError` `serve.absent` or `ctl.refused`. */
export async function giveOrder(directory: string, order: CtlOrder): Promise<readonly CtlAnswer[]> {
  const answer = await askServer(directory, ctlPath, 2 * orderPatience, JSON.stringify(order));
  if (answer === undefined) throw new FarmError('serve.absent', 'farm serve is not running, and nodes take orders from it', 'start it: farm serve');
  if (answer.status !== 200) throw new FarmError('ctl.refused', `the running server did not take it: ${answer.text.trim()}`);
  return readJson(answer.text, (value) => list(new Map([['answers', value]]), 'answers', nodesMax, readCtlAnswer));
}
