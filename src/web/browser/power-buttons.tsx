// The buttons that switch the selected machines, and the question before anybody is interrupted.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Lab, RoomMaps } from '../schemas.ts';
import { type Act, namesText, power, type ResultLine } from './actions.ts';
import { byText, peopleText } from './format.ts';
import { Lines } from './lines.tsx';
import { type PowerAction, type PowerPlan, powerPlan } from './power-actions.ts';

interface PowerButton {
  readonly action: PowerAction;
  readonly label: string;
  /** A button with a warning asks first. */
  readonly warning?: string;
}

const powerButtons: readonly PowerButton[] = [
  { action: 'on', label: 'Switch on' },
  { action: 'restart', label: 'Restart', warning: 'Running programs will be terminated.' },
  { action: 'shutdown', label: 'Shut down', warning: 'Running programs will be terminated.' },
  { action: 'off', label: 'Cut power', warning: 'Unsaved work will be lost.' },
  { action: 'cycle', label: 'Reset', warning: 'Unsaved work will be lost.' },
];

interface PowerButtonsProps {
  readonly names: readonly string[];
  readonly room: RoomMaps;
  readonly lab: ReadonlyMap<string, Lab[string]>;
  readonly act: Act;
}

/** Each button acts on those of the machines on which it can work. */
export function PowerButtons({ names, room, lab, act }: PowerButtonsProps) {
  const [asked, ask] = useState<PowerButton>();
  const planOf = ({ action }: PowerButton): PowerPlan => powerPlan(names, action, room, lab);
  const send = ({ action, label }: PowerButton, plan: PowerPlan, ifIdle = false): void =>
    void act(`${label} ${namesText(plan.targets)}`, power(plan, action, ifIdle));
  return (
    <>
      <p class="buttons">
        {powerButtons
          .filter((button) => planOf(button).targets.length > 0)
          .map((button) => (
            <button
              type="button"
              key={button.action}
              onClick={() => (button.warning === undefined ? send(button, planOf(button)) : ask(button))}
            >
              {button.label}
            </button>
          ))}
      </p>
      {asked && (
        <Question
          button={asked}
          plan={planOf(asked)}
          room={room}
          send={(plan, ifIdle) => send(asked, plan, ifIdle)}
          close={() => ask(undefined)}
        />
      )}
    </>
  );
}

interface QuestionProps {
  readonly button: PowerButton;
  readonly plan: PowerPlan;
  readonly room: RoomMaps;
  readonly send: (plan: PowerPlan, ifIdle: boolean) => void;
  readonly close: () => void;
}

/** The dialog follows the room, so it also names somebody who logs in while it is open. */
function Question({ button: { action, label, warning }, plan, room, send, close }: QuestionProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const { targets, skipped } = plan;
  const inUse = [...byText(targets, (name) => useText(room, name))].map(([text, nodes]) => ({ text, nodes }));
  const idle = targets.filter((name) => useText(room, name) === undefined);
  const maySpare = inUse.length > 0 && idle.length > 0 && (action === 'shutdown' || action === 'restart');
  const answer = (chosen: PowerPlan, ifIdle: boolean) => (): void => {
    send(chosen, ifIdle);
    dialog.current?.close();
  };
  const spared = inUse.length === 0 ? [] : [{ text: 'it is in use', nodes: inUse.flatMap(({ nodes }) => nodes) }];
  return (
    <dialog ref={dialog} aria-label={label} onClose={close}>
      <h2>{`${label} ${namesText(targets)}?`}</h2>
      <p>{warning}</p>
      <Group title="This interrupts" lines={inUse} />
      <Group title="Not in use" lines={idle.length === 0 ? [] : [{ nodes: idle, text: 'nobody is interrupted' }]} />
      <Group title="Skipped" lines={skipped} />
      <p class="buttons">
        <button type="button" onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        {maySpare && (
          <button type="button" onClick={answer({ targets: idle, skipped: [...spared, ...skipped] }, true)}>
            {`Only the ${idle.length} not in use`}
          </button>
        )}
        <button type="button" class="danger" disabled={targets.length === 0} onClick={answer(plan, false)}>
          {maySpare ? `${label} all ${targets.length}` : label}
        </button>
      </p>
    </dialog>
  );
}

function Group({ title, lines }: { readonly title: string; readonly lines: readonly ResultLine[] }) {
  if (lines.length === 0) return null;
  return (
    <section aria-label={title}>
      <h3>{title}</h3>
      <Lines lines={lines} />
    </section>
  );
}

/** Returns undefined for a machine that is idle or off. */
function useText({ machines, uses }: RoomMaps, name: string): string | undefined {
  const people = peopleText(uses.get(name));
  const { inUse } = machines.get(name) ?? {};
  return people === '' ? inUse : `${people}${inUse === undefined ? '' : ` (${inUse})`}`;
}
