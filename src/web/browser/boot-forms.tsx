// The forms that set the boot action and the image of the selected machines. Each opens on what the machines have.
import type { RoomMaps } from '../schemas.ts';
import { type Act, boot, namesText, setImage } from './actions.ts';
import { loadedAt } from './format.ts';
import { fieldsOf } from './forms.ts';
import { useApi } from './use-api.ts';

const bootLabels: ReadonlyMap<string, string> = new Map([
  ['default', 'the farm'],
  ['local', 'its own disk (Windows)'],
  ['memtest', 'a memory test'],
  ['shell', 'a rescue shell'],
]);

export function bootLabel(action: string): string {
  return bootLabels.get(action) ?? action;
}

interface BootFormsProps {
  readonly names: readonly string[];
  readonly room: RoomMaps;
  readonly act: Act;
}

export function BootForms({ names, room, act }: BootFormsProps) {
  const images = useApi<readonly string[]>('/images', { version: `${loadedAt(room)} ${names}` });
  const who = namesText(names);
  const uses = names.map((name) => room.uses.get(name));
  const action = commonValue(uses.map((use) => use?.boot?.once ?? use?.boot?.every));
  const image = commonValue(uses.map((use) => use?.image));
  const onSetBoot = (event: SubmitEvent): void => {
    const field = fieldsOf(event);
    void act(`Set boot of ${who}`, boot(names, field('action'), field('once') !== '' && field('action') !== 'default'));
  };
  const onSetImage = (event: SubmitEvent): void =>
    void act(`Set image of ${who}`, setImage(names, fieldsOf(event)('image')));
  return (
    <>
      <form onSubmit={onSetBoot}>
        <Choice key={`${names} ${action}`} label="Boot" name="action" options={bootLabels} present={action} />
        <label>
          <input type="checkbox" name="once" defaultChecked /> once
        </label>
        <button type="submit">Set boot</button>
      </form>
      {images.answer !== undefined && images.answer.length > 0 && (
        <form onSubmit={onSetImage}>
          <Choice
            key={`${names} ${image} ${images.answer}`}
            label="Image"
            name="image"
            options={new Map(images.answer.map((each) => [each, each]))}
            present={image}
          />
          <button type="submit">Set image</button>
        </form>
      )}
      {images.refusal}
    </>
  );
}

function commonValue(values: readonly (string | undefined)[]): string | undefined {
  return new Set(values).size === 1 ? values[0] : undefined;
}

interface ChoiceProps {
  readonly label: string;
  readonly name: string;
  /** The labels by value. */
  readonly options: ReadonlyMap<string, string>;
  /** Undefined if the machines differ. A value that is no option is shown, but cannot be sent. */
  readonly present: string | undefined;
}

function Choice({ label, name, options, present }: ChoiceProps) {
  const isOffered = present !== undefined && options.has(present);
  const first = isOffered ? [present, options.get(present)] : ['', present ?? 'mixed'];
  // A list opens on its first option, and so keeps the user's choice when the room changes.
  return (
    <label>
      {label}{' '}
      <select name={name} required>
        {[first, ...[...options].filter(([value]) => value !== present)].map(([value, text]) => (
          <option key={value} value={value}>
            {text}
          </option>
        ))}
      </select>
    </label>
  );
}
