// Finds pages and sections of the manual by the names that messages cite, such as `nodes/storage#quotas`.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { FarmError } from '../../base/errors.ts';
import { printable } from '../../base/printable.ts';

const maxSuggestions = 6;
/** A word in a heading counts as much as this many in the text. */
const headingWeight = 5;

export interface Section {
  readonly title: string;
  /** The name that GitHub gives to the heading in links. */
  readonly anchor: string;
  /** Markdown, from the heading to the end of its last subsection. */
  readonly text: string;
}

/** Returns the names of the pages: their paths without `.md`. Throws `FarmError` `docs.missing`. */
export function pageNames(directory: string): readonly string[] {
  const paths = existsSync(directory) ? readdirSync(directory, { recursive: true, encoding: 'utf8' }) : [];
  const names = paths.filter((path) => path.endsWith('.md')).map((path) => path.slice(0, -'.md'.length));
  if (names.length > 0) return names.sort();
  throw new FarmError(
    'docs.missing',
    `the manual is not installed in ${directory}`,
    'install farm again, after removing any path-exclude for /usr/share/doc from /etc/dpkg/dpkg.cfg.d',
  );
}

export function pageText(directory: string, name: string): string {
  return readFileSync(join(directory, `${name}.md`), 'utf8');
}

export function sections(page: string): readonly Section[] {
  // Fenced code is matched too, so that a comment in it is not taken for a heading.
  const headings = [...page.matchAll(/^```[\s\S]*?^```$|^(#+) (.+)$/gm)].flatMap(({ 1: marks, 2: title, index }) =>
    marks === undefined || title === undefined ? [] : [{ level: marks.length, title, start: index }],
  );
  return headings.map(({ level, title, start }) => {
    const next = headings.find((other) => other.start > start && other.level <= level);
    const anchor = title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .trim()
      .replaceAll(' ', '-');
    return { title, anchor, text: `${page.slice(start, next?.start).trimEnd()}\n` };
  });
}

/** Returns the page or section that `citation` names. Throws `FarmError` `docs.unknown` and `docs.missing`. */
export function citedText(directory: string, citation: string): string {
  const [path = '', anchor] = citation.split('#');
  const name = findPage(directory, path);
  const page = pageText(directory, name);
  if (anchor === undefined) return page;
  const all = sections(page);
  const section = all.find((each) => each.anchor === anchor);
  if (section !== undefined) return section.text;
  throw new FarmError(
    'docs.unknown',
    `the page ${name} has no section "${printable(anchor)}"`,
    `its sections are ${all.map((each) => each.anchor).join(', ')}`,
  );
}

/** Also accepts a page as links and comments write it: `../nodes/power.md`, `docs/nodes/power.md`. */
function findPage(directory: string, path: string): string {
  const names = pageNames(directory);
  const wanted = path.replace(/^(?:\.\.?\/|docs\/)+/, '').replace(/\.md$/, '');
  if (names.includes(wanted)) return wanted;
  const [match, ...others] = names.filter((name) => name.endsWith(`/${wanted}`));
  if (match === undefined)
    throw new FarmError(
      'docs.unknown',
      `the manual has no page "${printable(path)}"`,
      searchHint(directory, names, wanted),
    );
  if (others.length === 0) return match;
  throw new FarmError(
    'docs.unknown',
    `the manual has several pages "${wanted}"`,
    `name one of ${[match, ...others].join(', ')}`,
  );
}

/** Suggests the sections that say most about `word`. */
function searchHint(directory: string, names: readonly string[], word: string): string {
  const listHint = 'list the pages with: farm docs';
  const wanted = word.trim().toLowerCase();
  if (wanted === '') return listHint;
  const count = (text: string): number => text.toLowerCase().split(wanted).length - 1;
  const found = names.flatMap((name) =>
    sections(pageText(directory, name)).map(({ title, anchor, text }, index, all) => {
      const subsectionStart = text.indexOf(all[index + 1]?.text ?? '');
      const ownText = subsectionStart > 0 ? text.slice(0, subsectionStart) : text;
      const citation = index === 0 ? name : `${name}#${anchor}`;
      return { citation, score: headingWeight * count(title) + count(ownText) };
    }),
  );
  const best = found
    .filter(({ score }) => score > 0)
    .sort((a, b) => b.score - a.score)
    .slice(0, maxSuggestions);
  if (best.length === 0) return listHint;
  return ['these parts mention it:', ...best.map(({ citation }) => `  farm docs ${citation}`)].join('\n');
}
