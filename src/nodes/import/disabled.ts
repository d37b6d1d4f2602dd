// Recognizes the rows that a list has switched off, by a column such as `disabled`, `enabled` or `status`.
import { normalizeHeading } from './columns.ts';
import { type MachineList, wrongValue } from './imported.ts';

export type Field = readonly [heading: string, value: string];

const disablingHeading =
  /^(?:is)?(?:disabled?|deactivated|inactive|ignored?|excluded?|blocked|blockaccess|den(?:y|ied)|retired|deleted|archived|deaktiviert|gesperrt)$/;
const enablingHeading = /^(?:is)?(?:enabled?|active|aktiv|aktiviert|actif|activo)$/;
const statusHeading = /^(?:status|state)$/;
const disabledStatus =
  /^(?:disabled|deactivated|inactive|ignored?|blocked|retired|decommission|deleted|archived|disposed|scrapped|broken|defective|not (?:active|in use|ticked)|out of (?:order|service)|false$|deaktiviert|gesperrt|defekt|ausgemustert)/i;

const maxStatusesShown = 10;

/** A spreadsheet saves TRUE and FALSE in its own language. */
const yes = /^(?:1(?:\.0+)?|y|yes|true|on|x|✓|✔|ja|wahr|oui|vrai|s[ií]|verdadero)$/i;
const no = /^(?:0(?:\.0+)?|n|no|false|off|nein|falsch|non|faux|falso)$/i;

export function isStateHeading(heading: string): boolean {
  const word = normalizeHeading(heading);
  return [disablingHeading, enablingHeading, statusHeading].some((pattern) => pattern.test(word));
}

/** Returns undefined if the value is neither yes nor no. */
function disables([heading, value]: Field): boolean | undefined {
  const word = normalizeHeading(heading);
  if (/^(?:[-–—]*|n\/a)$/i.test(value) || !isStateHeading(heading)) return false;
  if (statusHeading.test(word)) return disabledStatus.test(value);
  if (yes.test(value) || no.test(value)) return yes.test(value) === disablingHeading.test(word);
  if (/^(?:enabled|active)$/i.test(value)) return false;
  return disabledStatus.test(value) || undefined;
}

/** Returns what an empty cell says in a table's column. Where the enabled rows have a tick, the others have nothing. */
export function emptyCellOf(heading: string, cells: readonly string[]): string {
  const marks = cells.filter((cell) => cell !== '');
  const isTicked = marks.length > 0 && marks.every((cell) => yes.test(cell));
  return isTicked && enablingHeading.test(normalizeHeading(heading)) ? 'not ticked' : '';
}

/** No list has all words for a state, so the user sees those that were taken for enabled, if they differ. */
export function statusNotes(heading: string, cells: readonly string[], source: string): readonly string[] {
  const taken = [...new Set(cells)].filter((cell) => cell !== '' && !disabledStatus.test(cell));
  if (!statusHeading.test(normalizeHeading(heading)) || taken.length < 2) return [];
  const values = taken.slice(0, maxStatusesShown).join(', ') + (taken.length > maxStatusesShown ? ', ...' : '');
  return [`${source}: the rows with any of these values in ${heading} count as enabled: ${values}`];
}

export function isDisabled(fields: readonly Field[]): boolean {
  return fields.some(disables);
}

/** Names a machine that is switched off, or refuses one of which that is unclear. Returns false for any other. */
export function leaveOutDisabled(list: MachineList, fields: readonly Field[], place: string, machine: string): boolean {
  const field = fields.find(disables) ?? fields.find((each) => disables(each) === undefined);
  if (field === undefined) return false;
  const [heading, value] = field;
  if (disables(field)) list.ignored.push(`${place}: ${machine}, which is disabled (${heading}: ${value})`);
  else {
    const reason = wrongValue(`${value} in ${heading} is neither yes nor no`, 'correct it, or rename the column');
    list.refused.push({ place, machine, reasons: [reason] });
  }
  return true;
}
