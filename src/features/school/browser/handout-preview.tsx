// Shows the files of the chosen folder, and only then lets the teacher hand them out.

import { useState } from 'preact/hooks';
import { ApiError, callApi } from '../../../web/browser/api-client.ts';
import { formatSize } from '../../../web/browser/format.ts';
import { useApi } from '../../../web/browser/use-api.ts';
import type { Preview } from '../page/schemas.ts';
import { t } from './texts.ts';
import { FileNotes } from './transfer-result.tsx';
import { useReveal } from './use-reveal.ts';

interface HandoutPreviewProps {
  /** The API path of the class. */
  readonly path: string;
  /** Empty while none is chosen. */
  readonly folder: string;
  readonly isBusy: boolean;
  /** `check` rejects if the folder no longer has the files that are shown. */
  readonly handOut: (hidden: boolean, check: () => Promise<void>) => void;
}

/** The arrow keys pass over many folders, and each preview runs a command. */
const choosingPauseMs = 200;

export function HandoutPreview({ path, folder, isBusy, handOut }: HandoutPreviewProps) {
  const [hidden, setHidden] = useState(false);
  const previewPath = `${path}/preview?${new URLSearchParams({ folder, hidden: String(hidden) })}`;
  const { answer, refusal, reload } = useApi<Preview>(folder === '' ? undefined : previewPath, {
    delayMs: choosingPauseMs,
  });
  const check = async (): Promise<void> => {
    const current = await callApi<Preview>(previewPath);
    if (answer !== undefined && fileNames(current) === fileNames(answer)) return;
    reload();
    throw new ApiError(
      t('{folder} has changed, so nothing was handed out', { folder }),
      t('check its files, and press Hand out again'),
    );
  };
  return (
    <div class="preview" ref={useReveal(answer ?? refusal)}>
      {refusal !== undefined && <p class="trouble bad">{refusal}</p>}
      {folder !== '' && (answer ?? refusal) === undefined && <p class="hint">{t('Reading the folder …')}</p>}
      {answer && <Files folder={folder} preview={answer} />}
      <p class="buttons">
        <button type="button" disabled={isBusy || answer === undefined} onClick={() => handOut(hidden, check)}>
          {t('Hand out')}
        </button>
        {(hidden || (answer !== undefined && answer.hidden.length > 0)) && (
          <label>
            <input type="checkbox" checked={hidden} onChange={() => setHidden(!hidden)} /> {t('Include hidden files')}
          </label>
        )}
      </p>
    </div>
  );
}

function Files({ folder, preview }: { readonly folder: string; readonly preview: Preview }) {
  const { files, fileCount } = preview;
  return (
    <>
      <p>
        {t.parts('{files} of {folder} will go to {target}', {
          files: <b>{t('{count} file|{count} files', { count: fileCount })}</b>,
          folder: <bdi>{folder}</bdi>,
          target: <bdi>{preview.folder}</bdi>,
        })}
      </p>
      <ul class="rows files" aria-label={t('Files to hand out')}>
        {files.map(({ path, bytes }) => (
          <li key={path}>
            <bdi>{path}</bdi>
            <span class="hint">{formatSize(bytes)}</span>
          </li>
        ))}
        {fileCount > files.length && <li>{t('and {count} more', { count: fileCount - files.length })}</li>}
      </ul>
      <FileNotes {...preview} />
    </>
  );
}

function fileNames({ files, fileCount }: Preview): string {
  return JSON.stringify([fileCount, files.map(({ path }) => path)]);
}
