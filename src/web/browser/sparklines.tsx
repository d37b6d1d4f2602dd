// Sparklines of the last hour.
import type { History } from '../schemas.ts';
import { percent } from './format.ts';
import { useApi } from './use-api.ts';

const hourMs = 3_600_000;
const width = 360;
const height = 40;

export function Sparklines({ path }: { readonly path: string }) {
  const { answer, refusal } = useApi<History>(path, { intervalMs: 10_000 });
  if (answer === undefined) return <p class="hint">{refusal}</p>;
  const { step, busy, memoryUsed, up, jobs } = answer;
  return (
    <div class="curves">
      <Sparkline title="CPU" values={busy} step={step} top={1} text={percent} />
      <Sparkline title="Memory" values={memoryUsed} step={step} top={1} text={percent} />
      {up && <Sparkline title="Machines up" values={up} step={step} text={String} />}
      {jobs && <Sparkline title="Jobs" values={jobs} step={step} text={String} />}
    </div>
  );
}

interface SparklineProps {
  readonly title: string;
  readonly values: History['busy'];
  readonly step: number;
  /** Y-axis maximum; defaults to the largest value. */
  readonly top?: number;
  readonly text: (value: number) => string;
}

function Sparkline({ title, values, step, top, text }: SparklineProps) {
  const peak = Math.max(0, ...values.filter((value) => value !== null));
  const point = (value: number, index: number): string =>
    `${width * (1 - ((values.length - 1 - index) * step) / hourMs)} ${(height * (1 - value / (top ?? (peak || 1)))).toFixed(1)}`;
  const line = values
    .map((value, index) =>
      value === null ? '' : `${typeof values[index - 1] === 'number' ? 'L' : 'M'}${point(value, index)}h0`,
    )
    .join('');
  const last = values.at(-1) ?? undefined;
  return (
    <figure>
      <figcaption>
        {title} <b>{last === undefined ? '–' : text(last)}</b>
      </figcaption>
      <svg
        viewBox={`0 0 ${width} ${height}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${title} in the last hour: at most ${text(peak)}`}
      >
        <path d={line} />
      </svg>
    </figure>
  );
}
