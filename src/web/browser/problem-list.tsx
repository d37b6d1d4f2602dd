// Lists problems with their hints, the worst first.
import type { Problem } from '../schemas.ts';

interface ProblemListProps {
  readonly problems: readonly Problem[];
  readonly show: (names: readonly string[]) => void;
}

function isSevere({ state, isUrgent }: Pick<Problem, 'state' | 'isUrgent'>): boolean {
  return state === 'bad' || isUrgent === true;
}

export function ProblemList({ problems, show }: ProblemListProps) {
  const sorted = [...problems].sort((one, other) => Number(isSevere(other)) - Number(isSevere(one)));
  return (
    <ul>
      {sorted.map(({ check, says: message, remedy: hint, nodes, ...rest }) => (
        <li key={`${check} ${message}`} class={`trouble ${isSevere(rest) ? 'bad' : 'warn'}`}>
          <b>{nodes === undefined ? `${check}: ${message}` : message}</b>
          <p>{hint}</p>
          {nodes && (
            <button type="button" onClick={() => show(nodes)}>
              Show
            </button>
          )}
        </li>
      ))}
    </ul>
  );
}
