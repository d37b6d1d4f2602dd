// Reads the XML of a router or a Windows server. Such a file also has passwords, so errors quote nothing of it.
import { type Element, readXml } from '../../../base/files/xml.ts';
import { invalid } from '../imported.ts';
import { printable } from '../list-text.ts';

/** Bounds the memory. An export of 50,000 leases has fewer tags. */
const maxTags = 2_000_000;

/** Returns an element around the text, which may be a whole document or several elements from one. */
export function readXmlList(text: string, source: string): Element {
  if (text.split('<', maxTags + 1).length > maxTags)
    throw invalid(source, `it has more than ${maxTags} tags: export only the DHCP settings, or only one scope`);
  // XML allows neither a declaration inside an element, nor the control characters that any other setting may have.
  const content = text
    .replace(/<\?xml(?=\s)/g, '<?declaration')
    .replace(/[\f\v]|&#(?:0*(?:[1-8]|1[124-9]|2\d|3[01]|0)|x0*(?:[0-8bcef]|1[\da-f]));/gi, '\ufffd');
  return readXml(`<list>${content}</list>`, (line) =>
    invalid(`${source}:${line}`, 'the XML is damaged or cut off here'),
  );
}

/** Returns the elements at a path of names below `parent`. */
export function elementsAt(parent: Element, ...path: readonly string[]): readonly Element[] {
  return path.reduce<readonly Element[]>(
    (found, step) => found.flatMap(({ children }) => children.filter(({ name }) => name === step)),
    [parent],
  );
}

/** Returns the text of the first element at a path, or undefined if it is empty or missing. */
export function textAt(parent: Element, ...path: readonly string[]): string | undefined {
  const text = elementsAt(parent, ...path)[0]?.text ?? '';
  // A character reference such as &#27; can stand for a control character.
  return printable(text.trim().replace(/\s+/g, ' ')) || undefined;
}
