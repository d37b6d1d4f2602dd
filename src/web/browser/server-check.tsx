// Runs `farm doctor`, and repeats it while its findings are shown, so that they end with their causes.
import { useEffect, useRef, useState } from 'preact/hooks';
import type { Problem, RoomMaps } from '../schemas.ts';
import { apiErrorText, callApi } from './api-client.ts';
import { formatTime, loadedAt } from './format.ts';
import { ProblemList } from './problem-list.tsx';

/** The pause doubles after each check, since doctor takes seconds of CPU time and probes the network. */
const firstPauseMs = 3000;
const maxPauseMs = 300_000;

interface Checked {
  readonly at: number;
  readonly findings: readonly Problem[];
  readonly refusal?: string;
}

interface ServerCheckProps {
  readonly room: RoomMaps;
  readonly show: (names: readonly string[]) => void;
  readonly close: () => void;
}

export function ServerCheck({ room, show, close }: ServerCheckProps) {
  const [checked, setChecked] = useState<Checked>();
  const [isRunning, setRunning] = useState(false);
  const pauseMs = useRef(firstPauseMs);
  const latest = useRef({ room, isRunning });
  latest.current = { room, isRunning };
  const run = async (): Promise<void> => {
    if (latest.current.isRunning || document.hidden) return;
    setRunning(true);
    const result = await callApi<readonly Problem[]>('/doctor').then(
      (all) => ({ findings: all.filter((each) => each.state !== 'ok' && !isListed(each, latest.current.room)) }),
      (error: unknown) => ({ findings: [], refusal: apiErrorText(error) }),
    );
    setChecked({ ...result, at: Date.now() });
    setRunning(false);
  };
  const section = useRef<HTMLElement>(null);
  useEffect(() => void section.current?.scrollIntoView({ block: 'nearest' }), [checked === undefined]);
  const isOpen = checked === undefined || checked.findings.length > 0 || checked.refusal !== undefined;
  // An edit of farm.yaml may be the cure, and so may whatever the administrator has done in another window.
  useEffect(() => {
    if (!isOpen) return undefined;
    const restart = (): void => {
      pauseMs.current = firstPauseMs;
      void run();
    };
    const listening = new AbortController();
    addEventListener('focus', restart, { signal: listening.signal });
    document.addEventListener('visibilitychange', restart, { signal: listening.signal });
    restart();
    return () => listening.abort();
  }, [isOpen, loadedAt(room)]);
  useEffect(() => {
    if (checked === undefined || !isOpen) return undefined;
    const timer = setTimeout(run, pauseMs.current);
    pauseMs.current = Math.min(2 * pauseMs.current, maxPauseMs);
    return () => clearTimeout(timer);
  }, [checked]);
  return (
    <section aria-label="Server check" ref={section}>
      <h2>
        Server check
        <button type="button" onClick={close}>
          Close
        </button>
      </h2>
      <p class="hint">
        {checked && `farm doctor has run at ${formatTime(checked.at)}${isOpen ? '' : ', and found nothing more'}. `}
        {isRunning && 'Checking …'}
      </p>
      {checked?.refusal && <p class="trouble bad">{checked.refusal}</p>}
      <ProblemList problems={checked?.findings ?? []} show={show} />
    </section>
  );
}

/** Returns true if the room's problems have this one. Doctor has its own words for an image that cannot boot. */
function isListed({ check, state, says }: Problem, { troubles }: RoomMaps): boolean {
  if (troubles.has(says)) return true;
  return state === 'bad' && check.startsWith('image ') && [...troubles.values()].some((each) => each.check === check);
}
