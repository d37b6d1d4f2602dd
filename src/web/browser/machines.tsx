// Details and actions for the selected machines.
import type { ComponentChildren } from 'preact';
import type { Account, Lab, Machine, RoomMaps, Use } from '../schemas.ts';
import { type Act, namesText } from './actions.ts';
import { callApi } from './api-client.ts';
import { BootForms, bootLabel } from './boot-forms.tsx';
import { Fold, Printout } from './fold.tsx';
import {
  formatBytes,
  formatDuration,
  formatTime,
  peopleText,
  percent,
  personName,
  pluralize,
  translatedStage,
} from './format.ts';
import { fieldsOf } from './forms.ts';
import { Jobs } from './jobs.tsx';
import { nextBootText } from './next-boots.tsx';
import { PowerButtons } from './power-buttons.tsx';
import { Sparklines } from './sparklines.tsx';
import { t } from './texts.ts';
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
  const lab = useApi<Lab>(isAdmin ? '/lab' : undefined, { intervalMs: labIntervalMs });
  const inLab = new Map(Object.entries(lab.answer ?? {}));
  return (
    <section class="selection" aria-label={t('Selected machines')}>
      <h2>
        {namesText(names)}
        <button type="button" onClick={close}>
          {t('Close')}
        </button>
      </h2>
      {machine && <Facts machine={machine} use={room.uses.get(name)} isBrief={isTeacher} />}
      {people}
      {lab.answer && <PowerButtons names={names} room={room} lab={inLab} act={act} />}
      {lab.refusal && <p class="hint">{lab.refusal}</p>}
      {isAdmin && <BootForms names={names} room={room} act={act} />}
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
  const { id, stage, since, detail, address, mac, measures, flags, version, nextBoot, reached = {} } = machine;
  const stages = Object.entries(reached).sort(([, one], [, other]) => one - other);
  const stageText = translatedStage(machine, stage);
  const brief = {
    [t('Stage')]:
      since === undefined || stage === 'silent'
        ? stageText
        : t('{stage} since {time}', { stage: stageText, time: formatTime(since) }),
    [t('Logged in')]: peopleText(use, accountText),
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
    Runs: version,
    'Next boot': nextBootText(machine),
    'Every boot': use?.boot !== undefined && use.boot.every !== 'default' && bootLabel(use.boot.every),
    // The next boot names the image, unless a boot action takes its place.
    Image: nextBoot?.action !== 'default' && use?.image,
    'Last boot': stages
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
