// Reads the reference pages of farm.yaml and recipes, from which their man pages and JSON Schemas are generated.
import { posix } from 'node:path';
import { Lexer, lexer, type MarkedToken, type Tokens, walkTokens } from 'marked';

/** A link into the source, alone in parentheses, means nothing without its target. The Debian package leaves `(why)`. */
const sourceAsidePattern = / \(\[[^\]]+\]\((?:\.\.\/)+src\/[^)]+\)\)| \(why\)/g;

/** Returns the headings, paragraphs, tables and other blocks of a page. */
export function blocksOf(page: string): readonly MarkedToken[] {
  // Only an extension of marked would add other tokens.
  return (lexer(page) as MarkedToken[]).filter(({ type }) => type !== 'space');
}

/** Returns the links in `text` that have a label. */
export function linksOf(text: string): readonly Tokens.Link[] {
  const links: Tokens.Link[] = [];
  void walkTokens(Lexer.lexInline(text), (token) => {
    if (token.type === 'link' && token.raw.startsWith('[')) links.push(token as Tokens.Link);
  });
  return links;
}

/**
 * Replaces the links in a text of the manual's `page` for a reader who cannot follow them. A link to another page of
 * the manual becomes its label and the command that prints that page. Any other link becomes its label.
 */
export function withCitations(text: string, page: string): string {
  let cited = text.replace(sourceAsidePattern, '');
  for (const { raw, text: label, href } of linksOf(cited)) {
    const path = posix.join(posix.dirname(page), href);
    const isOtherPage = /^[^#:]+\.md(#|$)/.test(href) && !path.startsWith('../');
    cited = cited.replace(raw, () => (isOtherPage ? `${label} (farm docs ${path.replace(/\.md(?=#|$)/, '')})` : label));
  }
  return cited;
}
