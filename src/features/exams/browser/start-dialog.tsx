// The dialog in which a teacher chooses the class, the tasks and the rules of an exam.
import { useState } from 'preact/hooks';
import { Dialog } from '../../../web/browser/dialog.tsx';
import { personName } from '../../../web/browser/format.ts';
import { fieldsOf } from '../../../web/browser/forms.ts';
import { useApi } from '../../../web/browser/use-api.ts';
import type { RoomMaps } from '../../../web/schemas.ts';
import { SitesField, typedSites } from '../../offline/browser/sites.tsx';
import { ClassSelect, classInRoom } from '../../school/browser/classes.tsx';
import { FolderPicker } from '../../school/browser/folder-picker.tsx';
import { t as schoolText } from '../../school/browser/texts.ts';
import type { Handouts, Preview, SchoolClassView } from '../../school/page/schemas.ts';
import { t } from './texts.ts';

interface StartProps {
  readonly room: RoomMaps;
  readonly start: (body: object) => void;
  readonly close: () => void;
}

export function StartDialog({ room, start, close }: StartProps) {
  const { answer, refusal } = useApi<readonly SchoolClassView[]>('/classes');
  const [chosen, choose] = useState<string>();
  const classes = answer?.filter(({ mayHandOut }) => mayHandOut) ?? [];
  const schoolClass = classes.find(({ group }) => group === chosen) ?? classInRoom(classes, room);
  const lack = answer === undefined ? schoolText('Loading …') : schoolText('you do not teach this class');
  return (
    <Dialog title={t('New exam')} close={close}>
      {schoolClass === undefined ? (
        <p class="hint">{refusal ?? lack}</p>
      ) : (
        <div class="fields">
          <p class="buttons">
            {schoolText('Class')}
            <ClassSelect classes={classes} chosen={schoolClass.group} choose={choose} />
          </p>
          <StartForm key={schoolClass.group} schoolClass={schoolClass} start={start} close={close} />
        </div>
      )}
    </Dialog>
  );
}

function StartForm({
  schoolClass,
  start,
  close,
}: Omit<StartProps, 'room'> & { readonly schoolClass: SchoolClassView }) {
  const path = `/classes/${schoolClass.group}`;
  const offers = useApi<Handouts>(`${path}/handouts`);
  const [folder, setFolder] = useState('');
  const preview = useApi<Preview>(folder === '' ? undefined : `${path}/preview?${new URLSearchParams({ folder })}`);
  const [absent, setAbsent] = useState<readonly string[]>([]);
  const pupils = schoolClass.pupils.map(({ login }) => login).filter((login) => !absent.includes(login));
  const submit = (event: SubmitEvent): void => {
    const field = fieldsOf(event);
    const rules = {
      minutes: Number(field('minutes')),
      sites: typedSites(field('sites')),
      spelling: field('spelling') !== '',
    };
    start({ class: schoolClass.name, folder, pupils, ...rules });
  };
  const refusal = offers.refusal ?? preview.refusal;
  return (
    <>
      {offers.answer && <FolderPicker path={path} offers={offers.answer} chosen={folder} choose={setFolder} />}
      {refusal !== undefined && <p class="trouble bad">{refusal}</p>}
      {preview.answer && <p class="files">{t('Each pupil gets: {files}', { files: fileNames(preview.answer) })}</p>}
      <details>
        <summary>{t('Who writes ({count})', { count: pupils.length })}</summary>
        <div class="choices">
          {schoolClass.pupils.map((pupil) => {
            const { login } = pupil;
            const isAbsent = absent.includes(login);
            const toggle = () => setAbsent(isAbsent ? absent.filter((each) => each !== login) : [...absent, login]);
            return (
              <label key={login}>
                <input type="checkbox" checked={!isAbsent} onChange={toggle} /> <bdi>{personName(pupil)}</bdi>
              </label>
            );
          })}
        </div>
      </details>
      <form class="fields" onSubmit={submit}>
        <label class="buttons">
          {t('Minutes')} <input name="minutes" type="number" min={1} max={720} defaultValue="45" required />
        </label>
        <label>
          <input name="spelling" type="checkbox" /> {t('Allow the spelling check')}
        </label>
        <p class="buttons">
          {t('Open sites, if any')} <SitesField />
        </p>
        <p class="trouble warn">
          {t(
            'The start logs out these pupils, and everybody else in the room but teachers. Their unsaved work is lost.',
          )}
        </p>
        <p class="buttons answers">
          <button type="button" onClick={close}>
            {schoolText('Cancel')}
          </button>
          <button type="submit" class="danger" disabled={preview.answer === undefined || pupils.length === 0}>
            {t('Start exam')}
          </button>
        </p>
      </form>
    </>
  );
}

function fileNames({ files, fileCount }: Preview): string {
  const more = fileCount > files.length ? [schoolText('and {count} more', { count: fileCount - files.length })] : [];
  return (
    [...files.map(({ path }) => path), ...more].join(', ') || schoolText('{count} file|{count} files', { count: 0 })
  );
}
