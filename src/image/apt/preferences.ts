// Reads the pins among a recipe's files: apt_preferences(5). apt passes over most mistakes in them, at best with a
// warning, and then installs the latest version.
import { noBreakSpace } from '../../base/files/plain-spacing.ts';
import type { ValidationIssue } from '../../base/validation-errors.ts';
import type { RecipeFile } from '../recipe-file.ts';
import { aptSettingsOf, isSkipped, textOf } from './recipe-settings.ts';

interface Field {
  readonly line: number;
  /** In lower case; undefined if the line begins with no name. */
  readonly name: string | undefined;
  readonly value: string;
}

interface Stanza {
  readonly path: string;
  readonly fields: readonly Field[];
}

/** The stanzas that hold the same packages at certain versions. */
export interface VersionPin {
  readonly path: string;
  /** Names or shell patterns. */
  readonly packages: readonly string[];
  /** Shell patterns. */
  readonly versions: readonly string[];
}

/** The priority of a version that no pin matches. */
const defaultPriority = 500;

/** The fields that a stanza needs once, with the form of their values. */
const neededFields = [
  ['Package', /^[^,]+$/, 'names with spaces between them'],
  ['Pin', /^(version|release|origin)([ \t]|$)/i, 'version, release or origin, as in Pin: version 1.*'],
  ['Pin-Priority', /^([+-]?0*[1-9]|never$)/, 'a number other than 0'],
] as const;

function stanzasOf(files: readonly RecipeFile[]): readonly Stanza[] {
  const preferences = aptSettingsOf(files).filter(
    (file) => /^etc\/apt\/preferences/.test(file.path) && !isSkipped(file),
  );
  return preferences.flatMap((file) => splitStanzas(textOf(file)).map((fields) => ({ path: file.path, fields })));
}

/** As for apt, only an empty line ends a stanza. One that begins with a space continues its field. */
function splitStanzas(text: string): readonly (readonly Field[])[] {
  const stanzas: Field[][] = [];
  let fields: Field[] = [];
  for (const [index, line] of [...text.split(/\r?\n/), ''].entries()) {
    const last = fields.at(-1);
    if (line === '') {
      if (last !== undefined) stanzas.push(fields);
      fields = [];
    } else if (last !== undefined && /^[ \t]/.test(line)) {
      fields.splice(-1, 1, { ...last, value: last.value + line });
    } else if (!/^#|^[ \t]+$/.test(line)) {
      const [, name, value = line] = /^[ \t]*([\w-]+)[ \t]*:(.*)/s.exec(line) ?? [];
      fields.push({ line: index + 1, name: name?.toLowerCase(), value });
    }
  }
  return stanzas;
}

function valueIn({ fields }: Stanza, name: string): string {
  return fields.find((field) => field.name === name)?.value.trim() ?? '';
}

/** Returns the first mistake of each stanza that apt would ignore or refuse. */
export function pinIssues(files: readonly RecipeFile[]): readonly ValidationIssue[] {
  return stanzasOf(files).flatMap((stanza) => {
    const [line, problem] = stanzaProblem(stanza) ?? [];
    return problem === undefined
      ? []
      : { path: ['files', `/${stanza.path}`], message: `in its line ${line}, ${problem}` };
  });
}

function stanzaProblem({ fields }: Stanza): readonly [line: number, problem: string] | undefined {
  const nameless = fields.find(({ name }) => name === undefined);
  if (nameless !== undefined)
    return [
      nameless.line,
      nameless.value.startsWith('\ufeff') ? 'apt cannot read a byte order mark' : 'expected FIELD: VALUE',
    ];
  for (const [name, form, expected] of neededFields) {
    const [field, again] = fields.filter((each) => each.name === name.toLowerCase());
    if (field === undefined) return [fields[0]?.line ?? 1, `the pin lacks a line that begins with ${name}:`];
    if (again !== undefined)
      return [again.line, `a second ${name}: needs an empty line, without spaces, before its pin`];
    if (noBreakSpace.test(field.value)) return [field.line, 'apt does not take a no-break space for a space'];
    // A regular expression may have a comma.
    if (!form.test(field.value.trim().replace(/\/\S+\//g, 'pattern'))) return [field.line, `expected ${expected}`];
  }
  return undefined;
}

export function versionPinsOf(files: readonly RecipeFile[]): readonly VersionPin[] {
  const held = stanzasOf(files).flatMap((stanza) => {
    const [, version] = /^version\s+([^\s/]+)$/i.exec(valueIn(stanza, 'pin')) ?? [];
    const isHeld = version !== undefined && Number(valueIn(stanza, 'pin-priority')) > defaultPriority;
    return isHeld ? [{ path: stanza.path, packages: valueIn(stanza, 'package'), version }] : [];
  });
  return [...Map.groupBy(held, ({ packages }) => packages)].map(([packages, same]) => ({
    path: same[0]?.path ?? '',
    packages: packages.split(/\s+/).filter((name) => /^[a-z0-9*][a-z0-9.+:*?-]+$/.test(name)),
    versions: same.map(({ version }) => version),
  }));
}
