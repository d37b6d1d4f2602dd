// Draws the last hour as small curves.
import type { History } from '../shapes.ts';
import { useAnswer } from './use-answer.ts';
import { percent } from './words.ts';

const hour = 3_600_000;
const [width, height] = [360, 40];

export function Curves({ path }: { readonly path: string }) {
  const { answer, refusal } = useAnswer<History>(path, 10_000);
  if (answer === undefined) return <p class="hint">{refusal}</p>;
  const { step, busy, memoryUsed, up, jobs } = answer;
  return (
    <div class="curves">
      <Curve title="Processors" values={busy} step={step} top={1} text={percent} />
      <Curve title="Memory" values={memoryUsed} step={step} top={1} text={percent} />
      {up && <Curve title="Machines up" values={up} step={step} text={String} />}
      {jobs && <Curve title="Jobs" values={jobs} step={step} text={String} />}
    </div>
  );
}

interface CurveProps {
  readonly title: string;
  readonly values: History['busy'];
  readonly step: number;
  /** The value at the upper edge; by default the largest. */
  readonly top?: number;
  readonly text: (value: number) => string;
}

function Curve({ title, values, step, top, text }: CurveProps) {
  const most = Math.max(0, ...values.filter((value) => value !== null));
  const point = (value: number, index: number): string =>
    `${width * (1 - ((values.length - 1 - index) * step) / hour)} ${(height * (1 - value / (top ?? (most || 1)))).toFixed(1)}`;
  const line = values.map((value, index) => (value === null ? '' : `${typeof values[index - 1] === 'number' ? 'L' : 'M'}${point(value, index)}h0`)).join('');
  const last = values.at(-1) ?? undefined;
  return (
    <figure>
      <figcaption>
        {title} <b>{last === undefined ? '–' : text(last)}</b>
      </figcaption>
      <svg viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" role="img" aria-label={`${title} in the last hour: at most ${text(most)}`}>
        <path d={line} />
      </svg>
    </figure>
  );
}
