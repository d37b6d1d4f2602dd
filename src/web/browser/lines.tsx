// A list of machines, each group with its own text.
import { foldNames } from '../../config/host-range.ts';
import type { ResultLine } from './actions.ts';

export function Lines({ lines }: { readonly lines: readonly ResultLine[] }) {
  if (lines.length === 0) return null;
  return (
    <ul class="lines">
      {lines.map(({ nodes, text, hints = [] }) => (
        <li key={text}>
          {nodes && <b>{foldNames(nodes)}: </b>}
          {text}
          {hints.length > 0 && <p class="hint">{hints.join('\n')}</p>}
        </li>
      ))}
    </ul>
  );
}
