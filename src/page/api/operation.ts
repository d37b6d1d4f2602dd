// Defines an operation of the API: its way, its rights, the shapes of its question and answer, and its work.
import * as z from 'zod';
import type { Budget } from '../../base/budget.ts';
import type { Clock } from '../../base/clock.ts';
import { FarmError, sentence } from '../../base/errors.ts';
import { readJson } from '../../base/fields.ts';
import type { Log } from '../../base/log.ts';
import type { HttpAnswer } from '../../boot/http/answers.ts';
import type { HttpRequest } from '../../boot/http/server.ts';
import type { Node } from '../../farm/config/farm.ts';
import { foldNames } from '../../farm/config/host-range.ts';
import type { Commands } from '../commands.ts';
import type { LastHour } from '../last-hour.ts';
import type { PageParts } from '../page-parts.ts';
import type { Passwords } from '../passwords.ts';
import type { PlanFile } from '../plan-file.ts';
import type { RecentLog } from '../recent-log.ts';
import type { RoomMaps } from '../shapes.ts';
import type { Login, Tokens } from '../tokens.ts';
import type { Watchers } from '../watchers.ts';

export const apiPath = '/api/v1';

/** The room as some people see it, and those of them who look on now. */
export interface Audience {
  readonly room: () => RoomMaps;
  readonly watchers: Watchers;
}

/** Everything that operations work with. */
export interface Api extends PageParts {
  readonly everybody: Audience;
  readonly signedIn: Audience;
  readonly commands: Commands;
  readonly tokens: Tokens;
  readonly passwords: Passwords;
  readonly planFile: PlanFile;
  readonly lastHour: LastHour;
  readonly recentLog: RecentLog;
  /** Limits the lines of the log about wrong tokens and passwords, which anybody can send. */
  refusedLogins: Budget;
  readonly log: Log;
  readonly clock: Clock;
}

export interface Call {
  readonly api: Api;
  readonly request: HttpRequest;
  /** The part of the path that stands in place of `{name}`; empty if the operation has none. */
  readonly name: string;
  /** The caller's login and its token; undefined without one. */
  readonly login: (Login & { readonly token: string }) | undefined;
  /** Headers for the answer, to which the operation may add. */
  readonly headers: Record<string, string>;
}

export interface Operation {
  readonly method: 'GET' | 'POST';
  /** The path below `apiPath`, with one `{name}` at most. */
  readonly path: string;
  readonly summary: string;
  /** True if the operation needs no login. */
  readonly isOpen?: true;
  readonly question?: z.ZodType | undefined;
  /** The shape of the answer; `events` for a stream of them. */
  readonly answer: z.ZodType | 'events';
  readonly run: (call: Call) => Promise<HttpAnswer>;
}

type Head<Answer> = Pick<Operation, 'path' | 'summary' | 'isOpen'> & { readonly answer: z.ZodType<Answer> };

export function reading<Answer>(head: Head<Answer>, work: (call: Call) => NoInfer<Answer> | Promise<NoInfer<Answer>>): Operation {
  return { ...head, method: 'GET', run: async (call) => ({ kind: 'json', value: await work(call) }) };
}

/** Orders that need a login are logged, and browsers see their effect at once. `isSecret` keeps the question out of the log. */
export function order<Question extends object, Answer>(
  head: Head<Answer> & { readonly question: z.ZodType<Question>; readonly isSecret?: true },
  work: (question: Question, call: Call) => NoInfer<Answer> | Promise<NoInfer<Answer>>,
): Operation {
  async function run(call: Call): Promise<HttpAnswer> {
    const { api, request, login } = call;
    const question = questionOf(request, head.question);
    const working = (async () => work(question, call))();
    if (!head.isOpen) {
      const refused = await working.then(() => undefined, sentence);
      api.log('info', 'page.order', {
        client: request.client,
        user: login?.user,
        path: request.path,
        question: head.isSecret ? undefined : brief(question),
        refused,
      });
      api.signedIn.watchers.look();
    }
    return { kind: 'json', value: await working };
  }
  return { ...head, method: 'POST', run };
}

/** Writes a question for the log, with its nodes as a set: n[1-500]. */
function brief(question: object): string {
  const { nodes, ...rest } = { nodes: undefined, ...question };
  return JSON.stringify(Array.isArray(nodes) ? { ...rest, nodes: foldNames(nodes) } : rest).slice(0, 1000);
}

/** Throws `FarmError` `page.invalid`, and `WireError` for a body that is no JSON. */
function questionOf<Question>({ headers, body }: HttpRequest, shape: z.ZodType<Question>): Question {
  const hint = `${apiPath}/openapi.json describes every question`;
  // A form of another site cannot send this type.
  if (!/^application\/json\s*(;|$)/i.test(headers['content-type'] ?? '')) throw new FarmError('page.invalid', 'the Content-Type is not application/json', hint);
  const read = readJson(String(body ?? ''), (value) => shape.safeParse(value));
  if (read.success) return read.data;
  const [{ path, message } = { path: [], message: '' }] = read.error.issues;
  throw new FarmError('page.invalid', `${path.join('.') || 'the question'}: ${message}`.slice(0, 300), hint);
}

/** Throws `FarmError` `node.unknown`. */
export function nodeNamed({ live }: Api, name: string): Node {
  const node = live.published.byName.get(name);
  if (node === undefined) throw new FarmError('node.unknown', `there is no node ${name.slice(0, 63)}`, 'farm node list shows them');
  return node;
}

export const nothing = z.object({});
