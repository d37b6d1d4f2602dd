// Names the PCs that have not confirmed their state.
import { foldNames } from '../../../config/host-range.ts';
import { byText } from '../../../web/browser/format.ts';
import type { Confirmations as Answer } from '../schemas.ts';
import { t } from './texts.ts';

export function Confirmations({ unconfirmed, off }: Answer) {
  return (
    <div role="status">
      {unconfirmed.length === 0 && <p class="hint">{t('All running PCs have confirmed this.')}</p>}
      {[...byText(unconfirmed, ({ failure = '' }) => failure)].map(([failure, alike]) => (
        <p key={failure} class="trouble bad">
          <b>{t('Not confirmed by: {nodes}', { nodes: foldNames(alike.map(({ node }) => node)) })}</b>
          {failure && `\n${failure}`}
        </p>
      ))}
      {off.length > 0 && (
        <p class="hint">{t('These PCs are off, and follow when they start: {nodes}', { nodes: foldNames(off) })}</p>
      )}
    </div>
  );
}
