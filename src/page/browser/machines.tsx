// Details and actions for the selected machines.
import type { Machine, RoomMaps } from '../schemas.ts';
import { type Act, boot, namesText, type PowerAction, power, setImage } from './actions.ts';
import { callApi } from './api-client.ts';
import { Fold, Printout } from './fold.tsx';
import { formatBytes, formatDuration, formatTime, percent, pluralize, statusClass } from './format.ts';
import { fieldsOf } from './forms.ts';
import { Jobs } from './jobs.tsx';
import { Sparklines } from './sparklines.tsx';
import { useApi } from './use-api.ts';

interface MachinesProps {
  readonly names: readonly string[];
  readonly room: RoomMaps;
  readonly isSignedIn: boolean;
  readonly act: Act;
  readonly move: (job: string, node: string | undefined) => void;
  readonly close: () => void;
}

export function Machines({ names, room, isSignedIn, act, move, close }: MachinesProps) {
  const [name = ''] = names;
  const machine = names.length === 1 ? room.machines.get(name) : undefined;
  return (
    <section class="selection" aria-label="Selected machines">
      <h2>
        {namesText(names)}
        <button type="button" onClick={close}>
          Close
        </button>
      </h2>
      {machine && <Facts machine={machine} use={room.uses.get(name)} />}
      {isSignedIn && (
        <MachineActions names={names} running={names.filter((each) => isRunning(room.machines.get(each)))} act={act} />
      )}
      {isSignedIn && machine && (
        <div key={name}>
          <Jobs name={name} room={room} move={move} />
          <h3>The last hour</h3>
          <Sparklines path={`/nodes/${name}/history`} />
          <Diagnostics name={name} act={act} />
        </div>
      )}
    </section>
  );
}

function Facts({ machine, use }: { readonly machine: Machine; readonly use: ReturnType<RoomMaps['uses']['get']> }) {
  const { id, stage, since, detail, address, mac, measures, flags, reached = {} } = machine;
  const stages = Object.entries(reached).sort(([, one], [, other]) => one - other);
  const facts = {
    Stage: since === undefined || stage === 'silent' ? stage : `${stage} since ${formatTime(since)}`,
    Detail: detail,
    Address: [address, mac, `id ${id}`].filter(Boolean).join(', '),
    CPU: measures && `${pluralize(measures.cpus, 'CPU')}, ${percent(measures.busy)} busy, load ${measures.load}`,
    Memory: measures && `${formatBytes(measures.memory)}, ${percent(measures.memoryUsed)} used`,
    Flags: flags.join(', '),
    Image: use?.image,
    'Logged in': use?.people.join(', '),
    Boot: stages
      .map(([each, at]) => `${each}\u00a0${formatDuration(at - (stages[0]?.[1] ?? at)).replace(' ', '\u00a0')}`)
      .join(' → '),
  };
  return (
    <dl>
      {Object.entries(facts).flatMap(([term, text]) =>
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

function isRunning(machine: Machine | undefined): boolean {
  return machine !== undefined && statusClass(machine) !== 'off';
}

function MachineActions({
  names,
  running,
  act,
}: {
  readonly names: readonly string[];
  readonly running: readonly string[];
  readonly act: Act;
}) {
  const images = useApi<readonly string[]>('/images');
  const who = namesText(names);
  const onPower = (word: PowerAction, label: string, warning: string | undefined): void => {
    // Skip machines that are already off and have no agent to contact.
    const targets = (word === 'shutdown' || word === 'restart') && running.length > 0 ? running : names;
    const title = `${label}: ${namesText(targets)}`;
    if (warning === undefined || confirm(`${title}? ${warning}`)) void act(title, power(targets, word));
  };
  const onSetBoot = (event: SubmitEvent): void => {
    const field = fieldsOf(event);
    void act(`Boot: ${who}`, boot(names, field('action'), field('once') !== '' && field('action') !== 'default'));
  };
  return (
    <>
      <p class="buttons">
        {powerButtons.map(([word, label, warning]) => (
          <button type="button" key={word} onClick={() => onPower(word, label, warning)}>
            {label}
          </button>
        ))}
      </p>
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
      <form onSubmit={(event) => void act(`Image: ${who}`, setImage(names, fieldsOf(event)('image')))}>
        <label>
          Image{' '}
          <select name="image" required>
            {images.answer?.map((image) => (
              <option key={image}>{image}</option>
            ))}
          </select>
        </label>
        <button type="submit" disabled={images.answer === undefined}>
          Set image
        </button>
        {images.refusal}
      </form>
    </>
  );
}

function Diagnostics({ name, act }: { readonly name: string; readonly act: Act }) {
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
      <Fold title="DHCP reply">
        <Printout path={`${path}/dhcp`} />
      </Fold>
      <Fold title="Files that differ from the image">
        <Printout path={`${path}/files`} />
      </Fold>
      <Fold title="Console in a lab">
        <Printout path={`${path}/console`} every={1000} />
        <form onSubmit={onConsoleLine}>
          <input name="line" aria-label="A line for the console" autocomplete="off" autocapitalize="off" />
          <button type="submit">Type</button>
        </form>
      </Fold>
    </>
  );
}
