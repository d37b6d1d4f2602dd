// `farm ctl` commands and their results, both signed with the farm key. Commands travel in the response to a node's
// report; results return by POST. Each command carries the node id, agent incarnation and an increasing number that is
// accepted once, which prevents replays without synchronized clocks. Nodes need no open port for them.
import { WireError } from '../../../base/errors.ts';
import { readJson } from '../../../base/json/read.ts';
import {
  integer,
  integerIn,
  listOf,
  mapped,
  objectParser,
  parser,
  text,
  textUpTo,
} from '../../../base/json/schemas.ts';
import { hmac, isSameSecret } from '../../../base/secrets.ts';
import { nodeId } from '../job-spec.ts';

/** HTTP endpoint for results. */
export const resultsPath = '/agent/results';

/** The largest response with commands, which is ample for sixteen. */
export const maxCommandsBytes = 64 * 1024;
/** The largest POST of results, which holds sixteen with full stdout and stderr. */
const maxResultsBytes = 512 * 1024;

const maxCommands = 16;
const maxArgs = 8;
/** The longest output of a command, which is more than a screenful of usage text. */
const maxOutputLength = 8 * 1024;

const readCommand = objectParser(() => ({
  node: nodeId,
  /** The target agent's incarnation, from its reports. */
  incarnation: integer,
  /** Strictly increasing within an incarnation. */
  number: integerIn(1),
  /** Arguments of mosctl: printable, at least one. */
  words: listOf(maxArgs, text).check(({ value, issues }) => {
    const message = validateCtlArgs(value);
    if (message !== undefined) issues.push({ code: 'custom', input: value, message });
  }),
}));
export type CtlCommand = ReturnType<typeof readCommand>;

const readCommands = parser(() => listOf(maxCommands, readCommand.schema), 'orders');

/** Control characters are replaced, since this goes to a terminal. */
const output = mapped(textUpTo(maxOutputLength), (text) => text.replace(/[^\x20-\x7e\n\t]/g, '?'));

/** A command's exit status, stdout and stderr. */
export const resultFields = {
  number: integerIn(1),
  status: integerIn(0, 255),
  out: output,
  complaint: output,
};
const readResult = objectParser(() => resultFields);
export type CtlCommandResult = ReturnType<typeof readResult>;

const readResults = parser(() => listOf(maxCommands, readResult.schema), 'results');

/** A subcommand, id, address, name or number. */
const argPattern = /^[\w.:+-]{1,64}$/;

/** Returns an error message, or undefined if valid. */
export function validateCtlArgs(words: readonly string[]): string | undefined {
  if (words.length === 0) return 'no command given';
  if (words.length > maxArgs) return `more than ${maxArgs} arguments`;
  const bad = words.find((word) => !argPattern.test(word));
  return bad === undefined
    ? undefined
    : `"${bad.replace(/[^\x20-\x7e]/g, '?').slice(0, 60)}" is not a valid mosctl argument`;
}

/** Returns the response body for a report. */
export function encodeCommands(commands: readonly CtlCommand[], key: Buffer): string {
  return signJson('orders', commands.slice(0, maxCommands), key);
}

/** Accepts a signature by any of `keys`. Throws `WireError` `order.signature` or `order.shape`. */
export function decodeCommands(signedText: string, keys: readonly Buffer[]): readonly CtlCommand[] {
  if (signedText.length > maxCommandsBytes)
    throw new WireError('order.shape', 0, `${signedText.length} characters of commands`);
  return readJson(verifySigned('orders', signedText, keys), readCommands, 'order.shape');
}

export interface Results {
  readonly node: number;
  readonly incarnation: number;
  readonly results: readonly CtlCommandResult[];
}

export function encodeResults({ node, incarnation, results }: Results, key: Buffer): string {
  const cut = results.slice(0, maxCommands).map((result) => ({
    ...result,
    out: result.out.slice(0, maxOutputLength),
    complaint: result.complaint.slice(0, maxOutputLength),
  }));
  return signJson(`results of ${node} ${incarnation}`, cut, key);
}

/** The signature is valid only for this node. Throws `WireError` `order.signature` or `order.shape`. */
export function decodeResults(
  signedText: string,
  node: number,
  incarnation: number,
  keys: readonly Buffer[],
): readonly CtlCommandResult[] {
  if (signedText.length > maxResultsBytes)
    throw new WireError('order.shape', 0, `${signedText.length} characters of results`);
  const json = verifySigned(`results of ${node} ${incarnation}`, signedText, keys);
  return readJson(json, readResults, 'order.shape').map(explainCrash);
}

const crashHint = `mosctl has crashed. After an upgrade, an old agent cannot start it until its node is restarted
  farm status names such nodes; meanwhile, use: farm ssh NODE -- mosctl ARGUMENTS
`;
/** Node.js quotes the line at which a program has crashed, which in a bundle is the whole program. */
const maxCrashLineLength = 200;

/** Status 1 is mosctl's "no", which prints no error. With an error text, it is the status of Node.js after a crash. */
function explainCrash(result: CtlCommandResult): CtlCommandResult {
  if (result.status !== 1 || result.complaint === '') return result;
  const lines = result.complaint.split('\n').filter((line) => line !== '' && line.length <= maxCrashLineLength);
  const trace = lines.join('\n').slice(0, maxOutputLength - crashHint.length - 1);
  return { ...result, status: 2, complaint: `${trace}\n${crashHint}` };
}

/** `last` is the highest command number accepted, initially 0. */
export interface CommandCursor {
  readonly node: number;
  readonly incarnation: number;
  readonly last: number;
}

/** Returns the new commands for this agent in ascending order, and the updated cursor. */
export function acceptCommands(
  taken: CommandCursor,
  commands: readonly CtlCommand[],
): { readonly fresh: readonly CtlCommand[]; readonly taken: CommandCursor } {
  const fresh: CtlCommand[] = [];
  let { last } = taken;
  for (const command of [...commands].sort((a, b) => a.number - b.number)) {
    if (command.node !== taken.node || command.incarnation !== taken.incarnation || command.number <= last) continue;
    fresh.push(command);
    last = command.number;
  }
  return { fresh, taken: { ...taken, last } };
}

/** `purpose` is signed too, so commands cannot pass as results. */
function signJson(purpose: string, value: unknown, key: Buffer): string {
  const json = JSON.stringify(value);
  return `${signature(purpose, json, key).toString('hex')} ${json}`;
}

/** Returns the text that was signed. */
function verifySigned(purpose: string, signedText: string, keys: readonly Buffer[]): string {
  const [, hex = '', json = ''] = /^([0-9a-f]{64}) ([\s\S]*)$/.exec(signedText) ?? [];
  const given = Buffer.from(hex, 'hex');
  const isValid = keys.some((key) => isSameSecret(signature(purpose, json, key), given));
  if (!isValid) throw new WireError('order.signature', 0, 'not signed with the key of this farm');
  return json;
}

function signature(purpose: string, json: string, key: Buffer): Buffer {
  return hmac(key, `${purpose}\0${json}`);
}
