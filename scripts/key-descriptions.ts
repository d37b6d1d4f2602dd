// Finds the description of a key of farm.yaml or of a recipe on its reference page, so that the JSON Schemas need no
// text of their own.
//
// A key is described by the first of these that exists:
//   1. its row in a section that belongs to the map around it. That is a section named after the map's key, such as
//      `power` or `nodes.NAME`, or one to which the map's row links. The top level has the section "Top level".
//   2. the sentences of the map's own row that name it, as the row of `tls` names `port`.
//   3. its row in the section of a map further out, as `ha` has the keys of `ha.servers.NAME`.
//   4. the sentences that name it in the text of those sections.
import { pageText, sections } from '../src/cli/help/manual.ts';
import { blocksOf, linksOf, withCitations } from '../src/cli/help/markdown.ts';

/** A row of a table of keys. Its cells are Markdown, and empty where the table lacks the column. */
interface Row {
  readonly type: string;
  readonly default: string;
  readonly description: string;
}

/** A section without its subsections. */
interface KeySection {
  readonly title: string;
  readonly anchor: string;
  readonly rows: ReadonlyMap<string, Row>;
  readonly paragraphs: readonly string[];
}

/** The places that may describe the keys of one map. */
export interface Scope {
  readonly own: readonly KeySection[];
  readonly outer: readonly KeySection[];
  /** The map's row, or that of the nearest map around it that has one. */
  readonly row?: { readonly description: string; readonly section: KeySection; readonly isOwn: boolean } | undefined;
}

interface Found extends Row {
  readonly section: KeySection;
  readonly isRow: boolean;
}

export class ReferencePage {
  readonly #name: string;
  readonly #sections: readonly KeySection[];

  /** `name` is a page as `farm docs` takes it. */
  constructor(manual: string, name: string) {
    this.#name = name;
    this.#sections = sections(pageText(manual, name)).map(({ title, anchor, text }) => ({
      title,
      anchor,
      ...contentOf(text),
    }));
  }

  get topLevel(): Scope {
    return { own: this.#sectionsOf('Top level'), outer: [] };
  }

  /** Returns the Markdown that describes `key`, or undefined, and the scope of the keys below it. */
  describe(key: string, scope: Scope): { readonly markdown: string | undefined; readonly inner: Scope } {
    const found = this.#find(key, scope);
    const outer = [...scope.own, ...scope.outer].filter((section) => !this.topLevel.own.includes(section));
    if (found === undefined) return { markdown: undefined, inner: { own: this.#sectionsOf(key), outer } };
    const { type, description, section, isRow } = found;
    const links = isRow ? linksOf(`${type} ${description}`).map(({ href }) => href) : [];
    const linked = this.#sections.filter(({ anchor }) => links.includes(`#${anchor}`));
    const row = isRow ? { description, section, isOwn: true } : scope.row && { ...scope.row, isOwn: false };
    const own = [...this.#sectionsOf(key), ...linked];
    return { markdown: description === '' ? undefined : this.#markdown(found), inner: { own, outer, row } };
  }

  #find(key: string, { own, outer, row }: Scope): Found | undefined {
    const inMapRow = row && mention(key, [row.description], row.section);
    const inText = [...own, ...outer].map((section) => mention(key, section.paragraphs, section));
    const candidates = [
      this.#row(key, own),
      row?.isOwn ? inMapRow : undefined,
      this.#row(key, outer),
      ...inText,
      inMapRow,
    ];
    return candidates.find((found) => found !== undefined);
  }

  #row(key: string, among: readonly KeySection[]): Found | undefined {
    const section = among.find(({ rows }) => rows.has(key));
    const row = section?.rows.get(key);
    if (section === undefined || row === undefined) return undefined;
    // The keys that nodes share with profiles are described only once.
    const [, other] = /^as in (\w+)$/.exec(row.type) ?? [];
    return other === undefined ? { ...row, section, isRow: true } : this.#row(key, this.#sectionsOf(other));
  }

  #sectionsOf(key: string): readonly KeySection[] {
    return this.#sections.filter(({ title }) => title === key || title === `${key}.NAME`);
  }

  #markdown({ description, type, default: fallback, section }: Found): string {
    const details = [
      type && `Type: ${type}.`,
      fallback && (fallback.startsWith('required') ? `It is ${fallback}.` : `Default: ${fallback}.`),
    ];
    const paragraphs = [description, details.join(' ').trim(), `See: farm docs ${this.#name}#${section.anchor}`];
    return withCitations(paragraphs.filter((text) => text !== '').join('\n\n'), this.#name);
  }
}

function contentOf(section: string): Pick<KeySection, 'rows' | 'paragraphs'> {
  const rows = new Map<string, Row>();
  const paragraphs: string[] = [];
  for (const block of blocksOf(section).slice(1)) {
    if (block.type === 'heading') break;
    if (block.type === 'paragraph') paragraphs.push(block.text);
    if (block.type !== 'table' || block.header[0]?.text !== 'key') continue;
    for (const cells of block.rows) {
      const cell = (column: string): string => cells[block.header.findIndex(({ text }) => text === column)]?.text ?? '';
      const row = { type: cell('type'), default: cell('default'), description: cells.at(-1)?.text ?? '' };
      for (const [, key = ''] of cell('key').matchAll(/`(\w+)`/g)) rows.set(key, row);
    }
  }
  return { rows, paragraphs };
}

/** Returns the sentences that name `key` in code, alone or as in `{ key: 1 }`. */
function mention(key: string, paragraphs: readonly string[], section: KeySection): Found | undefined {
  const name = new RegExp(`\`${key}[\`:]|[{,] ${key}:`);
  const sentences = paragraphs.flatMap((text) => text.split(/(?<=\.) (?=[A-Z`[])/)).filter((text) => name.test(text));
  if (sentences.length === 0) return undefined;
  return { type: '', default: '', description: sentences.join(' '), section, isRow: false };
}
