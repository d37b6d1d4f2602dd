// The progress and the results of commands. Each command has a notice of its own, so none replaces another's error.
import { useEffect, useState } from 'preact/hooks';
import type { Act, Result } from './actions.ts';
import { ApiError } from './api-client.ts';
import { Lines } from './lines.tsx';
import { t } from './texts.ts';

interface Notice extends Omit<Result, 'kind'> {
  readonly id: number;
  readonly kind: Result['kind'] | 'doing';
}

export interface NoticeList {
  readonly notices: readonly Notice[];
  readonly act: Act;
  readonly dismiss: (id: number) => void;
  readonly clear: () => void;
}

/** A notice of success stays this long, or until the next command. Errors and warnings stay until dismissed. */
const successDurationMs = 6000;

let lastId = 0;

export function useNotices(): NoticeList {
  const [notices, setNotices] = useState<readonly Notice[]>([]);
  const act: Act = async (doing, work) => {
    const id = ++lastId;
    const started: Notice = { id, kind: 'doing', text: doing && `${doing} …` };
    setNotices((all) => [...all.filter(({ kind }) => kind !== 'done'), started]);
    const outcome = await work.catch(errorResult);
    const result: Result = typeof outcome === 'string' ? { kind: 'done', text: outcome } : outcome;
    const text = result.kind === 'refused' && doing !== '' ? `${doing}: ${result.text}` : result.text;
    const ended: Notice = { ...result, id, text };
    setNotices((all) => [...all.filter((each) => each.id !== id && !isRepeat(each, ended)), ...(text ? [ended] : [])]);
  };
  return {
    notices,
    act,
    dismiss: (id) => setNotices((all) => all.filter((each) => each.id !== id)),
    clear: () => setNotices([]),
  };
}

function errorResult(error: unknown): Result {
  const text = error instanceof Error ? error.message : String(error);
  const hint = error instanceof ApiError ? error.hint : undefined;
  return { kind: 'refused', text, lines: hint === undefined ? [] : [{ text: hint }] };
}

function isRepeat(one: Notice, other: Notice): boolean {
  return one.text === other.text && JSON.stringify(one.lines) === JSON.stringify(other.lines);
}

export function Notices({ notices, dismiss }: NoticeList) {
  return (
    <div role="status" class="notices">
      {notices.map(
        (notice) => notice.text !== '' && <NoticeBox key={notice.id} {...notice} close={() => dismiss(notice.id)} />,
      )}
    </div>
  );
}

function NoticeBox({ kind, text, lines = [], close }: Notice & { readonly close: () => void }) {
  const [isPointedAt, setPointedAt] = useState(false);
  useEffect(() => {
    if (kind !== 'done' || isPointedAt) return undefined;
    const timer = setTimeout(close, successDurationMs);
    return () => clearTimeout(timer);
  }, [kind, isPointedAt]);
  return (
    <div class={`notice ${kind}`} onPointerEnter={() => setPointedAt(true)} onPointerLeave={() => setPointedAt(false)}>
      <p>{text}</p>
      <button type="button" onClick={close}>
        {t('Close')}
      </button>
      <Lines lines={lines} />
    </div>
  );
}
