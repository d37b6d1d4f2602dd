// Types a documented command at the terminal of a bare server, and answers its questions as the page does.
import { stripVTControlCharacters } from 'node:util';
import { expect } from 'vitest';
import { kernelArgs } from '../../support/farm-under-test.ts';
import { timeoutFactor } from '../../support/time-limits.ts';
import { until } from '../failover/emulated-pc.ts';
import { type BareServer, prompt } from './bare-server.ts';

/** The longest step is the image build of an emulated server. */
export const stepMs = 4 * 3_600_000;
/** A command that prints nothing for so long is waiting for an answer. */
const silenceMs = timeoutFactor * 900_000;

interface Typed {
  /** The output that the page shows. A question that it does not answer with `y` gets its default. */
  readonly shown?: string | undefined;
  /** Answers `y` to every question instead. */
  readonly agrees?: boolean;
  /** What to do, once each, when the screen matches. */
  readonly reactions?: ReadonlyMap<RegExp, () => void>;
}

/** Returns what the command has printed, and throws if it fails. */
export async function type(
  server: BareServer,
  command: string,
  { shown = '', agrees = false, reactions }: Typed = {},
): Promise<string> {
  const from = server.output().length;
  const screen = () => stripVTControlCharacters(server.output().slice(from)).replaceAll('\r', '');
  const waiting = new Map(reactions);
  const answered = new Set<string>();
  server.type(command);
  let last = { length: 0, atMs: performance.now() };
  const isDone = (): boolean => {
    const text = screen();
    if (text.length > last.length) last = { length: text.length, atMs: performance.now() };
    if (performance.now() - last.atMs > silenceMs) throw new Error(`${command} is silent after:\n${text.slice(-1000)}`);
    const lastLine = text.slice(text.lastIndexOf('\n') + 1);
    if (/\[y\/n\] $/i.test(lastLine) && !answered.has(lastLine)) {
      answered.add(lastLine);
      server.type(agrees || shown.split('\n').includes(`${lastLine}y`) ? 'y' : '');
    }
    for (const [sign, react] of waiting) if (sign.test(text) && waiting.delete(sign)) react();
    return prompt.test(text);
  };
  await until(`${command} has ended`, isDone, stepMs);
  const printed = screen().replace(/^.*\n/, '').replace(prompt, '');
  expect(prompt.exec(screen())?.[1], `${command}\n${printed.slice(-3000)}`).toBe('0');
  return printed;
}

/** Adds the kernel arguments that an emulated PC needs to a new farm.yaml. */
export async function addKernelArgs(server: BareServer, farmDirectory: string): Promise<void> {
  const args = JSON.stringify(kernelArgs.split(' '));
  await type(server, `sed -i 's/# kernel_args: .*/kernel_args: ${args}/' ${farmDirectory}/farm.yaml`);
}

export function waitForShell(server: BareServer): Promise<void> {
  return until('root has a shell', () => prompt.test(stripVTControlCharacters(server.output())));
}
