// Details and actions for the selected machines.
import type { ComponentChildren } from 'preact';
import type { Account, Lab, Machine, RoomMaps, Use } from '../schemas.ts';
import { type Act, boot, namesText, power, setImage } from './actions.ts';
import { callApi } from './api-client.ts';
import { Fold, Printout } from './fold.tsx';
import { formatBytes, formatDuration, formatTime, peopleText, percent, personName, pluralize } from './format.ts';
import { fieldsOf } from './forms.ts';
import { Jobs } from './jobs.tsx';
import { type PowerAction, possibleActions } from './power-actions.ts';
import { Sparklines } from './sparklines.tsx';
import { useApi } from './use-api.ts';

interface MachinesProps {
  readonly names: readonly string[];
  readonly room: RoomMaps;
  readonly isAdmin: boolean;
  readonly isTeacher: boolean;
  /** The people who are logged in at the machine, if one is selected. */
  readonly people: ComponentChildren;
  readonly act: Act;
  readonly move: (job: string, node: string | undefined) => void;
  readonly close: () => void;
}

const labIntervalMs = 2000;

export function Machines({ names, room, isAdmin, isTeacher, people, act, move, close }: MachinesProps) {
  const [name = ''] = names;
  const machine = names.length === 1 ? room.machines.get(name) : undefined;
  const lab = useApi<Lab>(isAdmin ? '/lab' : undefined, labIntervalMs);
  const inLab = new Map(Object.entries(lab.answer ?? {}));
  return (
    <section class="selection" aria-label="Selected machines">
      <h2>
        {namesText(names)}
        <button type="button" onClick={close}>
          Close
        </button>
      </h2>
      {machine && <Facts machine={machine} use={room.uses.get(name)} isBrief={isTeacher} />}
      {people}
      {lab.answer && <PowerButtons names={names} room={room} lab={inLab} act={act} />}
      {lab.refusal && <p class="hint">{lab.refusal}</p>}
      {isAdmin && <BootForms names={names} act={act} />}
      {isAdmin && machine && (
        <div key={name}>
          <Jobs name={name} room={room} move={move} />
          <h3>The last hour</h3>
          <Sparklines path={`/nodes/${name}/history`} />
          <Diagnostics name={name} hasMac={machine.mac !== undefined} isInLab={inLab.has(name)} act={act} />
        </div>
      )}
    </section>
  );
}

interface FactsProps {
  readonly machine: Machine;
  readonly use: Use | undefined;
  /** If true, only the stage and the users are shown. */
  readonly isBrief: boolean;
}

function accountText(account: Account): string {
  return account.fullName === undefined ? account.login : `${personName(account)} (${account.login})`;
}

function Facts({ machine, use, isBrief }: FactsProps) {
  const { id, stage, since, detail, address, mac, measures, flags, reached = {} } = machine;
  const stages = Object.entries(reached).sort(([, one], [, other]) => one - other);
  const brief = {
    Stage: since === undefined || stage === 'silent' ? stage : `${stage} since ${formatTime(since)}`,
    'Logged in': peopleText(use, accountText),
  };
  const facts = {
    ...brief,
    Detail: detail,
    Address: [address, mac, `id ${id}`].filter(Boolean).join(', '),
    CPU: measures && `${pluralize(measures.cpus, 'CPU')}, ${percent(measures.busy)} busy, load ${measures.load}`,
    Memory: measures && `${formatBytes(measures.memory)}, ${percent(measures.memoryUsed)} used`,
    Swapped: measures?.swapped && formatBytes(measures.swapped),
    Lent: measures?.lent && formatBytes(measures.lent),
    Flags: flags.join(', '),
    Image: use?.image,
    Boot: stages
      .map(([each, at]) => `${each}\u00a0${formatDuration(at - (stages[0]?.[1] ?? at)).replace(' ', '\u00a0')}`)
      .join(' → '),
  };
  return (
    <dl>
      {Object.entries(isBrief ? brief : facts).flatMap(([term, text]) =>
        text ? [<dt key={term}>{term}</dt>, <dd key={`${term}:`}>{text}</dd>] : [],
      )}
    </dl>
  );
}

/** Action, label and, for destructive actions, a confirmation warning. */
const powerButtons: readonly (readonly [PowerAction, string, string?])[] = [
  ['on', 'Switch on'],
  ['restart', 'Restart', 'Running programs will be terminated.'],
  ['shutdown', 'Shut down', 'Running programs will be terminated.'],
  ['off', 'Cut power', 'Unsaved work will be lost.'],
  ['cycle', 'Reset', 'Unsaved work will be lost.'],
];

const bootActions = {
  local: 'its own disk (Windows)',
  default: 'the farm',
  memtest: 'a memory test',
  shell: 'a rescue shell',
};

interface PowerButtonsProps extends Pick<MachinesProps, 'names' | 'room' | 'act'> {
  readonly lab: ReadonlyMap<string, Lab[string]>;
}

/** Each button acts on those of the machines on which it can work. */
function PowerButtons({ names, room, lab, act }: PowerButtonsProps) {
  const isPossible = (name: string, action: PowerAction): boolean => {
    const machine = room.machines.get(name);
    return (
      machine !== undefined && possibleActions(machine, room.uses.get(name)?.power, lab.get(name)).includes(action)
    );
  };
  const buttons = powerButtons.flatMap(([action, label, warning]) => {
    const targets = names.filter((name) => isPossible(name, action));
    if (targets.length === 0) return [];
    const title = `${label}: ${namesText(targets)}`;
    const onClick = (): void => {
      if (warning === undefined || confirm(`${title}? ${warning}`)) void act(title, power(targets, action));
    };
    return (
      <button type="button" key={action} onClick={onClick}>
        {label}
      </button>
    );
  });
  return <p class="buttons">{buttons}</p>;
}

function BootForms({ names, act }: Pick<MachinesProps, 'names' | 'act'>) {
  const images = useApi<readonly string[]>('/images');
  const who = namesText(names);
  const onSetBoot = (event: SubmitEvent): void => {
    const field = fieldsOf(event);
    void act(`Boot: ${who}`, boot(names, field('action'), field('once') !== '' && field('action') !== 'default'));
  };
  return (
    <>
      <form onSubmit={onSetBoot}>
        <label>
          Boot{' '}
          <select name="action">
            {Object.entries(bootActions).map(([action, label]) => (
              <option key={action} value={action}>
                {label}
              </option>
            ))}
          </select>
        </label>
        <label>
          <input type="checkbox" name="once" defaultChecked /> once
        </label>
        <button type="submit">Set boot</button>
      </form>
      {images.answer !== undefined && images.answer.length > 0 && (
        <form onSubmit={(event) => void act(`Image: ${who}`, setImage(names, fieldsOf(event)('image')))}>
          <label>
            Image{' '}
            <select name="image" required>
              {images.answer.map((image) => (
                <option key={image}>{image}</option>
              ))}
            </select>
          </label>
          <button type="submit">Set image</button>
        </form>
      )}
      {images.refusal}
    </>
  );
}

interface DiagnosticsProps {
  readonly name: string;
  readonly hasMac: boolean;
  readonly isInLab: boolean;
  readonly act: Act;
}

function Diagnostics({ name, hasMac, isInLab, act }: DiagnosticsProps) {
  const path = `/nodes/${name}`;
  const onConsoleLine = (event: SubmitEvent & { readonly currentTarget: HTMLFormElement }): void => {
    const sent = callApi(`${path}/console`, { line: fieldsOf(event)('line') }).then(() => '');
    event.currentTarget.reset();
    void act('', sent);
  };
  return (
    <>
      <Fold title="Log">
        <Printout path={`${path}/log`} every={3000} />
      </Fold>
      <Fold title="Warnings and kernel messages">
        <Printout path={`${path}/messages`} every={3000} />
      </Fold>
      {hasMac && (
        <Fold title="DHCP reply">
          <Printout path={`${path}/dhcp`} />
        </Fold>
      )}
      <Fold title="Files that differ from the image">
        <Printout path={`${path}/files`} />
      </Fold>
      {isInLab && (
        <Fold title="Console in a lab">
          <Printout path={`${path}/console`} every={1000} />
          <form onSubmit={onConsoleLine}>
            <input name="line" aria-label="A line for the console" autocomplete="off" autocapitalize="off" />
            <button type="submit">Type</button>
          </form>
        </Fold>
      )}
    </>
  );
}
