// Generates the man(7) pages of farm's file formats, section 5, from their reference pages in the manual.
import type { MarkedToken, Tokens } from 'marked';
import { escapeRoff, type ManPage } from './man-page.ts';
import { pageText } from './manual.ts';
import { blocksOf, withCitations } from './markdown.ts';

const formats = [
  { name: 'farm.yaml', page: 'reference/farm.yaml', summary: 'configuration of a farm of diskless machines' },
  { name: 'farm-recipe', page: 'reference/recipe', summary: 'description of an image that farm builds for its nodes' },
] as const;

/** Returns the pages of all formats, given the directory of the manual. */
export function formatPages(manual: string, version: string): readonly ManPage[] {
  return formats.map(({ name, page, summary }) => {
    const others = formats.filter((other) => other.name !== name);
    const lines = [
      `.TH ${escapeRoff(name.toUpperCase())} 5 "" "farm ${escapeRoff(version)}" "farm"`,
      // Keys and paths must not be hyphenated, and lines with such long words cannot be justified. groff's macros
      // restore both settings at each paragraph, from the register HY and the string AD.
      '.nr HY 0',
      '.nh',
      '.ds AD l',
      '.ad l',
      '.SH NAME',
      `${escapeRoff(name)} \\- ${summary}`,
      ...blocksOf(pageText(manual, page)).flatMap((block) => blockLines(block, page)),
      '.SH SEE ALSO',
      ...others.map((other) => `.BR ${escapeRoff(other.name)} (5),`),
      '.BR farm (1)',
    ];
    return { file: `${name}.5`, text: `${lines.join('\n')}\n` };
  });
}

function blockLines(block: MarkedToken, page: string): readonly string[] {
  switch (block.type) {
    case 'heading':
      if (block.depth === 1) return ['.SH DESCRIPTION'];
      if (block.depth > 2) return [`.SS ${escapeRoff(block.text)}`];
      // Sections are in capitals by custom, but a key such as nodes.NAME must keep its case.
      return [`.SH ${escapeRoff(block.text.includes('.') ? block.text : block.text.toUpperCase())}`];
    case 'paragraph':
      return ['.PP', roffText(block.text, page)];
    case 'code':
      return ['.PP', '.RS 4', '.EX', ...block.text.split('\n').map(codeLine), '.EE', '.RE'];
    case 'list':
      return block.items.flatMap((item) => ['.IP \\(bu 2', roffText(item.text, page)]);
    case 'table':
      return block.rows.flatMap((row) => rowLines(textsOf(block.header), textsOf(row), page));
    default:
      throw new Error(`${page} has Markdown that a man page cannot show: ${block.type}`);
  }
}

function textsOf(cells: readonly Tokens.TableCell[]): readonly string[] {
  return cells.map(({ text }) => text);
}

/** A terminal is too narrow for the tables, so a row becomes a paragraph under its first cell, as in man's options. */
function rowLines(
  columns: readonly string[],
  [term = '', ...cells]: readonly string[],
  page: string,
): readonly string[] {
  const details = cells.slice(0, -1).flatMap((cell, index) => (cell === '' ? [] : `${columns[index + 1]}: ${cell}`));
  const body = [details.join('; '), cells.at(-1) ?? ''].filter((text) => text !== '');
  return ['.TP', roffText(term, page), body.map((text) => roffText(text, page)).join('\n.br\n')];
}

/** Converts one line of Markdown. Code and strong text both become bold. */
function roffText(markdown: string, page: string): string {
  // `escapeRoff` has turned each backtick into \(ga.
  return escapeRoff(withCitations(markdown, page)).replace(
    /\\\(ga(.+?)\\\(ga|\*\*(.+?)\*\*/g,
    (_, code?: string, strong?: string) => `\\fB${code ?? strong?.replaceAll('\\(ga', '')}\\fR`,
  );
}

/** Keeps the spaces, which `escapeRoff` would merge. */
function codeLine(line: string): string {
  return `\\&${line.replace(/\S+/g, escapeRoff)}`;
}
