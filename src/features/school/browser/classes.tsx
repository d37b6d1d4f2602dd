// The sidebar's section for one class at a time: its handouts and pupils.

import { useState } from 'preact/hooks';
import type { Act } from '../../../web/browser/actions.ts';
import { Fold } from '../../../web/browser/fold.tsx';
import type { RoomMaps } from '../../../web/schemas.ts';
import type { SchoolClassView } from '../page/schemas.ts';
import { Handouts } from './handouts.tsx';
import { Pupils } from './pupils.tsx';
import { pupilsOf } from './search.ts';
import { t } from './texts.ts';

interface ClassesProps {
  readonly classes: readonly SchoolClassView[];
  readonly room: RoomMaps;
  /** The room of the floor plan. */
  readonly shown: RoomMaps;
  readonly act: Act;
}

const { compare } = new Intl.Collator(undefined, { numeric: true });

export function Classes({ classes, room, shown, act }: ClassesProps) {
  const sorted = [...classes].sort((a, b) => compare(a.name, b.name));
  const [chosen, choose] = useState(() => (classInRoom(sorted, shown) ?? sorted[0])?.group);
  // The class stays during a transfer, or its result would never be seen.
  const [isBusy, setBusy] = useState(false);
  const schoolClass = sorted.find(({ group }) => group === chosen) ?? sorted[0];
  if (schoolClass === undefined) return null;
  const { name, group, mayHandOut, pupils } = schoolClass;
  return (
    <section class="classes" aria-label={t('Class')}>
      <h2>
        {t('Class')} {name}
        {sorted.length > 1 && <ClassSelect classes={sorted} chosen={group} choose={choose} isBusy={isBusy} />}
      </h2>
      {pupils.length === 0 && <p class="hint">{t('No pupils.')}</p>}
      {pupils.length > 0 && (
        <div key={group}>
          {mayHandOut && <Handouts schoolClass={schoolClass} act={act} isBusy={isBusy} setBusy={setBusy} />}
          <Fold title={t('Pupils ({count})', { count: pupils.length })}>
            <Pupils pupils={pupilsOf(schoolClass)} room={room} act={act} />
          </Fold>
        </div>
      )}
    </section>
  );
}

interface ClassSelectProps {
  readonly classes: readonly SchoolClassView[];
  /** The group of a class. */
  readonly chosen: string;
  readonly choose: (group: string) => void;
  readonly isBusy?: boolean;
}

export function ClassSelect({ classes, chosen, choose, isBusy = false }: ClassSelectProps) {
  return (
    <select
      aria-label={t('Choose a class')}
      value={chosen}
      disabled={isBusy}
      onChange={({ currentTarget }) => choose(currentTarget.value)}
    >
      {classes.map(({ group, name }) => (
        <option key={group} value={group}>
          {name}
        </option>
      ))}
    </select>
  );
}

/** Returns the class that has the most pupils logged in. */
export function classInRoom(classes: readonly SchoolClassView[], { uses }: RoomMaps): SchoolClassView | undefined {
  const present = new Set([...uses.values()].flatMap(({ people }) => people));
  const counts = classes.map(({ pupils }) => pupils.filter(({ login }) => present.has(login)).length);
  return classes[counts.indexOf(Math.max(...counts))];
}
