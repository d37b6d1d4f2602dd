// Progress display: one updating line on a terminal, otherwise a line per step.

export interface Progress {
  /** Shows a step, with its completed `fraction` (0 to 1) if known. */
  show(step: string, detail?: string, fraction?: number): void;
  /** Prints a permanent line. */
  done(line: string): void;
  /** Clears the progress line. */
  close(): void;
}

const redrawIntervalMs = 100;

export function openProgress(out: NodeJS.WriteStream): Progress {
  let last = '';
  let drawnAt = 0;
  let dirty = false;
  const clear = (): void => {
    if (dirty) out.write('\r\x1b[K');
    dirty = false;
  };
  return {
    show: (step, detail, fraction) => {
      if (step !== last) {
        clear();
        if (!out.isTTY) out.write(`${step}\n`);
        last = step;
      } else if (Date.now() - drawnAt < redrawIntervalMs) {
        return;
      }
      if (!out.isTTY) return;
      drawnAt = Date.now();
      const part = fraction === undefined ? '' : ` ${Math.floor(fraction * 100)} %`;
      const text = `${step}${part}${detail === undefined ? '' : `  ${detail.replace(/[\p{Cc}]+/gu, ' ')}`}`;
      out.write(`\r\x1b[K${text.slice(0, (out.columns ?? 80) - 1)}`);
      dirty = true;
    },
    done: (line) => {
      clear();
      out.write(`${line}\n`);
    },
    close: clear,
  };
}
