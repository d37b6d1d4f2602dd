// Full-screen terminal mode: alternate screen, raw key input and redrawing (ECMA-48, xterm ctlseqs).
import type { ReadStream, WriteStream } from 'node:tty';

const enter = '\u001b[?1049h\u001b[?25l\u001b[2J';
const leave = '\u001b[?25h\u001b[?1049l';
const home = '\u001b[H';
const clearRest = '\u001b[K';
const lineBreak = `${clearRest}\r\n`;

const defaultSize = { columns: 80, rows: 24 };

export interface FullScreen {
  readonly size: () => { readonly columns: number; readonly rows: number };
  /** Draws one line per row. Omits the final newline, which would scroll the screen. */
  readonly draw: (lines: readonly string[]) => void;
  /** Restores the terminal. May be called twice. */
  readonly close: () => void;
}

/**
 * `onKey` gets one key at a time, a character or an escape sequence; `onResize` is called when the size has changed.
 */
export function openFullScreen(
  input: ReadStream,
  output: WriteStream,
  onKey: (key: string) => void,
  onResize: () => void,
): FullScreen {
  let open = true;
  const keys = (text: string) => {
    for (const key of splitKeys(text)) onKey(key);
  };
  output.write(enter);
  if (input.isTTY) input.setRawMode(true);
  input.setEncoding('utf8').on('data', keys).resume();
  output.on('resize', onResize);
  return {
    size: () => ({ columns: output.columns || defaultSize.columns, rows: output.rows || defaultSize.rows }),
    draw(lines) {
      if (open) output.write(home + lines.join(lineBreak) + clearRest);
    },
    close() {
      if (!open) return;
      open = false;
      output.off('resize', onResize);
      input.off('data', keys).pause();
      if (input.isTTY) input.setRawMode(false);
      output.write(leave);
    },
  };
}

/** Splits terminal input into keys. Over ssh, escape sequences arrive intact, but several keys may arrive together. */
export function splitKeys(text: string): readonly string[] {
  return (
    // biome-ignore lint/suspicious/noControlCharactersInRegex: keys are control characters
    text.match(/\u001b\[[0-9;]*[A-Za-z~]|\u001bO[A-Z]|[\s\S]/g)?.map((key) => key.replace(/^\u001bO/, '\u001b[')) ?? []
  );
}
