// Tells of the selected machines, and offers the orders for them.
import type { Machine, RoomMaps } from '../shapes.ts';
import { ask } from './ask.ts';
import { Curves } from './curves.tsx';
import { Fold, Printout } from './fold.tsx';
import { fieldsOf } from './forms.ts';
import { Jobs } from './jobs.tsx';
import { type Act, boot, giveImage, namesText, type PowerWord, power } from './orders.ts';
import { useAnswer } from './use-answer.ts';
import { clock, counted, moodOf, percent, size, span } from './words.ts';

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
      {isSignedIn && <Orders names={names} running={names.filter((each) => isRunning(room.machines.get(each)))} act={act} />}
      {isSignedIn && machine && (
        <div key={name}>
          <Jobs name={name} room={room} move={move} />
          <h3>The last hour</h3>
          <Curves path={`/nodes/${name}/history`} />
          <Insides name={name} act={act} />
        </div>
      )}
    </section>
  );
}

function Facts({ machine, use }: { readonly machine: Machine; readonly use: ReturnType<RoomMaps['uses']['get']> }) {
  const { id, stage, since, detail, address, mac, measures, flags, reached = {} } = machine;
  const stages = Object.entries(reached).sort(([, one], [, other]) => one - other);
  const facts = {
    Stage: since === undefined || stage === 'silent' ? stage : `${stage} since ${clock(since)}`,
    Detail: detail,
    Address: [address, mac, `id ${id}`].filter(Boolean).join(', '),
    Processors: measures && `${counted(measures.cpus, 'processor')}, ${percent(measures.busy)} busy, load ${measures.load}`,
    Memory: measures && `${size(measures.memory)}, ${percent(measures.memoryUsed)} used`,
    Flags: flags.join(', '),
    Image: use?.image,
    'Logged in': use?.people.join(', '),
    Boot: stages.map(([each, at]) => `${each}\u00a0${span(at - (stages[0]?.[1] ?? at)).replace(' ', '\u00a0')}`).join(' → '),
  };
  return <dl>{Object.entries(facts).flatMap(([term, text]) => (text ? [<dt key={term}>{term}</dt>, <dd key={`${term}:`}>{text}</dd>] : []))}</dl>;
}

/** The word of each button, and the question that comes before an order which ends people's work. */
const switches: readonly (readonly [PowerWord, string, string?])[] = [
  ['on', 'Switch on'],
  ['restart', 'Restart', 'Programs that run there end.'],
  ['shutdown', 'Shut down', 'Programs that run there end.'],
  ['off', 'Cut power', 'Work that is not saved there is lost.'],
  ['cycle', 'Reset', 'Work that is not saved there is lost.'],
];

const bootActions = { local: 'its own disk (Windows)', default: 'the farm', memtest: 'a memory test', shell: 'a rescue shell' };

function isRunning(machine: Machine | undefined): boolean {
  return machine !== undefined && moodOf(machine) !== 'off';
}

function Orders({ names, running, act }: { readonly names: readonly string[]; readonly running: readonly string[]; readonly act: Act }) {
  const images = useAnswer<readonly string[]>('/images');
  const who = namesText(names);
  const switched = (word: PowerWord, label: string, warning: string | undefined): void => {
    // In a whole room some PCs are off already, and have no agent to ask.
    const meant = (word === 'shutdown' || word === 'restart') && running.length > 0 ? running : names;
    const order = `${label}: ${namesText(meant)}`;
    if (warning === undefined || confirm(`${order}? ${warning}`)) void act(order, power(meant, word));
  };
  const booted = (event: SubmitEvent): void => {
    const field = fieldsOf(event);
    void act(`Boot: ${who}`, boot(names, field('action'), field('once') !== '' && field('action') !== 'default'));
  };
  return (
    <>
      <p class="buttons">
        {switches.map(([word, label, warning]) => (
          <button type="button" key={word} onClick={() => switched(word, label, warning)}>
            {label}
          </button>
        ))}
      </p>
      <form onSubmit={booted}>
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
      <form onSubmit={(event) => void act(`Image: ${who}`, giveImage(names, fieldsOf(event)('image')))}>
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

function Insides({ name, act }: { readonly name: string; readonly act: Act }) {
  const path = `/nodes/${name}`;
  const typed = (event: SubmitEvent & { readonly currentTarget: HTMLFormElement }): void => {
    const sent = ask(`${path}/console`, { line: fieldsOf(event)('line') }).then(() => '');
    event.currentTarget.reset();
    void act('', sent);
  };
  return (
    <>
      <Fold title="Log">
        <Printout path={`${path}/log`} every={3000} />
      </Fold>
      <Fold title="The server's answer, and why">
        <Printout path={`${path}/dhcp`} />
      </Fold>
      <Fold title="Files that differ from the image">
        <Printout path={`${path}/files`} />
      </Fold>
      <Fold title="Console in a lab">
        <Printout path={`${path}/console`} every={1000} />
        <form onSubmit={typed}>
          <input name="line" aria-label="A line for the console" autocomplete="off" autocapitalize="off" />
          <button type="submit">Type</button>
        </form>
      </Fold>
    </>
  );
}
