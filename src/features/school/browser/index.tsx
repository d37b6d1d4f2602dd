// The school's part of the web UI: the classes, and the pupils that a search finds or that sit at a machine.
import { useMemo, useState } from 'preact/hooks';
import { loadedAt } from '../../../web/browser/format.ts';
import type { UsePeople } from '../../../web/browser/people.ts';
import { t as coreText } from '../../../web/browser/texts.ts';
import { useApi } from '../../../web/browser/use-api.ts';
import type { SchoolClassView } from '../page/schemas.ts';
import { Classes } from './classes.tsx';
import { Pupils } from './pupils.tsx';
import { pupilsOf, searchSchool } from './search.ts';
import { t } from './texts.ts';

export { RoomPower } from './room-power.tsx';

const noClasses: readonly SchoolClassView[] = [];

export const usePupils: UsePeople = (room, shown, session, act) => {
  const [wanted, setWanted] = useState<string>();
  const { answer: classes = noClasses, refusal } = useApi<readonly SchoolClassView[]>(
    session.user === undefined ? undefined : '/classes',
    { version: loadedAt(room) },
  );
  const found = useMemo(
    () => (wanted === undefined ? [] : searchSchool(wanted, room, classes).pupils),
    [wanted, classes],
  );
  const pupilsByLogin = useMemo(
    () => new Map(classes.flatMap(pupilsOf).map((pupil) => [pupil.login, pupil])),
    [classes],
  );
  return {
    hasClasses: classes.length > 0,
    searchHint: classes.length > 0 ? t('PC, name or class') : undefined,
    find(text) {
      const { machines, pupils } = searchSchool(text, room, classes);
      setWanted(text);
      return {
        machines,
        count: pupils.length > 0 ? t('{count} pupil|{count} pupils', { count: pupils.length }) : undefined,
      };
    },
    hasResults: found.length > 0,
    clearResults: () => setWanted(undefined),
    results: (close) => (
      <section aria-label={t('Pupils found')}>
        <h2>
          {t('{count} pupil|{count} pupils', { count: found.length })}
          <button type="button" onClick={close}>
            {coreText('Close')}
          </button>
        </h2>
        <Pupils pupils={found} room={room} act={act} />
      </section>
    ),
    atMachine(name) {
      const pupils = (room.uses.get(name)?.people ?? []).flatMap((login) => pupilsByLogin.get(login) ?? []);
      return pupils.length > 0 && <Pupils key={`at ${name}`} pupils={pupils} room={room} act={act} />;
    },
    sections: (
      <>
        {refusal && <p class="hint">{refusal}</p>}
        {classes.length > 0 && <Classes classes={classes} room={room} shown={shown} act={act} />}
      </>
    ),
  };
};
