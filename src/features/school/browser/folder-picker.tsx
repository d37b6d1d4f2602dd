// Chooses a folder of the teacher's home. The server does the search, since a home can have thousands.

import { useState } from 'preact/hooks';
import { useApi } from '../../../web/browser/use-api.ts';
import type { Handouts } from '../page/schemas.ts';
import { t } from './texts.ts';

interface FolderPickerProps {
  /** The API path of the class. */
  readonly path: string;
  /** What is offered without a search. */
  readonly offers: Handouts;
  readonly chosen: string;
  readonly choose: (folder: string) => void;
}

const typingPauseMs = 300;
const maxRows = 5;

export function FolderPicker({ path, offers, chosen, choose }: FolderPickerProps) {
  const [typed, setTyped] = useState('');
  const find = typed.trim();
  const searchPath = find === '' ? undefined : `${path}/handouts?${new URLSearchParams({ find })}`;
  const search = useApi<Handouts>(searchPath, { delayMs: typingPauseMs });
  const found = find === '' ? offers : search.answer;
  const folders = found?.folders ?? [];
  return (
    <div class="picker">
      <input
        aria-label={t('Search your folders')}
        placeholder={t('Search your folders')}
        value={typed}
        onInput={({ currentTarget }) => {
          setTyped(currentTarget.value);
          choose('');
        }}
      />
      {folders.length > 0 && (
        <select
          aria-label={t('Folder to hand out')}
          size={Math.min(maxRows, folders.length + 1)}
          value={chosen}
          onChange={({ currentTarget }) => choose(currentTarget.value)}
        >
          <option value="" disabled>
            {t('Choose a folder')}
          </option>
          {folders.map((folder) => (
            <option key={folder} value={folder}>
              {folder}
            </option>
          ))}
        </select>
      )}
      {found === undefined && <p class="hint">{search.refusal ?? t('Searching …')}</p>}
      {found?.folders.length === 0 && <p class="hint">{t('No folder was found.')}</p>}
      {found?.moreFolders && <p class="hint">{t('Not all folders are listed. Type a name or a path.')}</p>}
    </div>
  );
}
