// Asks and answers questions between agents: all questions from one node to another go over one stream.
// A TLS handshake for each question would take seconds on old machines.
import type { Duplex } from 'node:stream';
import { FarmError, sentence, WireError } from '../../base/errors.ts';
import { type Answer, type Question, readAnswer, readQuestion } from '../messages/envelope.ts';
import { Asking, hereName } from './asking.ts';
import { firstFrame } from './first-frame.ts';
import { encodeFrame, frameReader } from './frames.ts';
import type { Link } from './link.ts';

/** Most questions of one node that are worked on at once; the next ones wait in the stream. A question and its answer take at most 1 MiB each. */
const questionsMax = 512;
const purpose = 'calls';

type Answerer = (from: number, body: unknown) => Promise<unknown>;

export interface Calls extends Pick<Link, 'call' | 'answer'> {
  /** Closes all streams. It stays unknown what becomes of questions that are on their way. */
  close(): void;
}

export interface CallsOptions extends Pick<Link, 'open' | 'serve'> {
  /** Returns the node's address in the current map. A stream to or from any other address does not belong to the node any more. */
  readonly addressOf: (node: number) => string | undefined;
  /** Time in which a node that is there answers, in milliseconds. */
  readonly patience: number;
  readonly fault: (name: string, error: unknown) => void;
}

/** Makes the part of a link that asks and answers questions. */
export function calls({ open, serve, addressOf, patience, fault }: CallsOptions): Calls {
  const answerers = new Map<string, Answerer>([[hereName, async () => null]]);
  const streams = new Map<number, { readonly address: string | undefined; readonly made: Promise<Asking> }>();
  serve(purpose, (from, _header, stream) => answering(from, stream));

  function answering(from: number, stream: Duplex): void {
    const read = frameReader();
    const questions: Question[] = [];
    const address = addressOf(from);
    let busy = 0;
    const next = (): Question | undefined => (busy < questionsMax ? questions.shift() : undefined);
    const work = () => {
      for (let question = next(); question !== undefined; question = next()) {
        busy += 1;
        void respond(from, question).then((bytes) => {
          // A question counts until its answer has left: a node that does not read its answers gets no more of them.
          const left = () => {
            busy -= 1;
            work();
          };
          if (!stream.destroyed) stream.write(bytes, left);
          else left();
        });
      }
      if (questions.length > 0) stream.pause();
      else stream.resume();
    };
    stream.on('error', () => stream.destroy()); // the node that asked has gone
    stream.on('end', () => stream.destroy());
    stream.on('data', (chunk: Buffer) => {
      if (addressOf(from) !== address) {
        stream.destroy();
        return;
      }
      try {
        questions.push(...read(chunk).map(readQuestion));
      } catch (error) {
        fault(purpose, error);
        stream.destroy();
        return;
      }
      work();
    });
  }

  async function respond(from: number, { number, name, body }: Question): Promise<Buffer> {
    try {
      const answerer = answerers.get(name);
      if (answerer === undefined) throw new FarmError('link.refused', `node ${from} asks for what this node does not know`, 'do both run the same version?');
      return encodeFrame({ number, ok: true, value: await answerer(from, body) });
    } catch (error) {
      if (!(error instanceof FarmError || error instanceof WireError)) fault(name, error);
      return encodeFrame({ number, ...failure(error) });
    }
  }

  /** Returns the stream for questions to `node`, which has given a sign of life. Throws the errors of `open`. */
  async function streamTo(node: number): Promise<Asking> {
    for (const attempt of [1, 2]) {
      const known = streams.get(node);
      // A stream to an older address closes itself when its answers have come and it is idle.
      if (known === undefined || known.address !== addressOf(node)) return await begin(node);
      const found = await known.made;
      if (await found.isThere()) return found;
      if (streams.get(node) === known) streams.delete(node);
      if (attempt === 2) break;
    }
    throw new FarmError('link.down', `node ${node} cannot be reached: its streams break`, 'mosctl status says whether it is up');
  }

  function begin(node: number): Promise<Asking> {
    const forget = () => {
      if (streams.get(node)?.made === made) streams.delete(node);
    };
    const made: Promise<Asking> = open(node, purpose, {}).then((stream) => new Asking(stream, node, patience, forget));
    made.catch(forget);
    streams.set(node, { address: addressOf(node), made });
    return made;
  }

  return {
    answer: (name, handler) => void answerers.set(name, handler),
    async call(node, name, body) {
      encodeFrame({ number: Number.MAX_SAFE_INTEGER, name, body });
      return (await streamTo(node)).ask(name, body);
    },
    close() {
      for (const { made } of streams.values())
        void made.then(
          (stream) => stream.close(),
          () => {},
        );
    },
  };
}

function failure(error: unknown): object {
  const { code, hint } = error instanceof FarmError ? error : { code: error instanceof WireError ? error.code : 'link.fault', hint: undefined };
  return { code, message: sentence(error).slice(0, 4096), hint };
}

export function encodeFailure(error: unknown): Buffer {
  return encodeFrame(failure(error));
}

/** Waits until the other side has accepted a stream. Throws the error of the other side, or `FarmError` `link.cut` if it is unknown what the other side did. */
export async function opened(stream: Duplex, node: number, patience: number): Promise<void> {
  let answer: Answer;
  try {
    answer = readAnswer(await firstFrame(stream, patience));
  } catch (error) {
    stream.on('error', () => {}).destroy();
    throw new FarmError('link.cut', `the connection to node ${node} broke before it answered: ${sentence(error)}`, 'is the node up? mosctl status', error);
  }
  if (!('code' in answer)) return;
  stream.on('error', () => {}).destroy();
  throw new FarmError(answer.code, answer.message, answer.hint);
}
