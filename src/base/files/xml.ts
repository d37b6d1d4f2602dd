// Reads an XML document into elements that know their line, and drops namespace prefixes. Pure.
import { parseXml, XmlElement, XmlError, XmlText } from '@rgrove/parse-xml';
import type { FarmError } from '../errors.ts';

export interface Element {
  /** The name without its prefix. */
  readonly name: string;
  readonly line: number;
  readonly attributes: ReadonlyMap<string, string>;
  readonly children: readonly Element[];
  readonly text: string;
}

/** Returns the root element, or throws the error that `errorAt` makes. `why` may name an element, but has no value. */
export function readXml(document: string, errorAt: (line: number, why: string) => FarmError): Element {
  const source = document.replace(/\r\n?/g, '\n');
  let line = 1;
  let lineEnd = source.indexOf('\n');
  const convert = ({ name, start, attributes, children }: XmlElement): Element => {
    // Elements come in the order of their beginnings.
    for (; lineEnd >= 0 && lineEnd < start; line += 1) lineEnd = source.indexOf('\n', lineEnd + 1);
    return {
      name: name.replace(/^.*:/, ''),
      line,
      attributes: new Map(Object.entries(attributes)),
      children: children.filter((child) => child instanceof XmlElement).map(convert),
      text: children.map((child) => (child instanceof XmlText ? child.text : '')).join(''),
    };
  };
  try {
    const { root } = parseXml(source, { includeOffsets: true });
    if (root === null) throw errorAt(1, 'there is no element');
    return convert(root);
  } catch (error) {
    // The library recurses, and so overflows the stack.
    if (error instanceof RangeError) throw errorAt(1, 'the elements are nested too deeply');
    if (!(error instanceof XmlError)) throw error;
    // The rest of the message quotes the document.
    const [why = ''] = error.message.split(/: | \(line /);
    throw errorAt(error.line, why);
  }
}
