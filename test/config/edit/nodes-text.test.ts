// Editing nodes in farm.yaml preserves all other text.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import {
  changeNodes,
  nodesAsWritten,
  removeNodes,
  renameNodes,
  valueFromText,
} from '../../../src/config/edit/nodes-text.ts';
import { propertyRuns } from '../../support/property-seed.ts';

const quick = `name: lab # ours
nodes:
  # the first row
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.1.1 } # by the door
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.1.2, profile: gpu }

  # the second row
  n3: { id: 3, mac: "52:54:00:00:00:03", ip: 10.11.1.3 }
profiles:
  gpu: {}
`;

const byHand = `nodes:
  n1:
    # its card was changed in May
    mac: "52:54:00:00:00:01" # the second slot
    id: 1
    ip: 10.11.1.1

  # about n2
  "n2": {id: 2, mac: '52:54:00:00:00:02', ip: 10.11.1.2} # by the window
name: lab
`;

describe('editing a node', () => {
  it('changes only its line if nodes have one line each', () => {
    const after = changeNodes(quick, new Map([['n1', { profile: 'gpu', tags: ['big', 'new'] }]]));
    expect(after).toBe(quick.replace('ip: 10.11.1.1 }', 'ip: 10.11.1.1, profile: gpu, tags: [ big, new ] }'));
  });

  it('can remove a key', () => {
    expect(changeNodes(quick, new Map([['n2', { profile: undefined }]]))).toBe(quick.replace(', profile: gpu', ''));
  });

  it('keeps a quoted value quoted', () => {
    expect(changeNodes(quick, new Map([['n3', { mac: '52:54:00:00:00:99' }]]))).toBe(
      quick.replace('00:00:03', '00:00:99'),
    );
  });

  it('keeps comments inside the node', () => {
    const after = changeNodes(
      byHand,
      new Map([
        ['n1', { id: 7 }],
        ['n2', { image: 'debian-12' }],
      ]),
    );
    expect(after).toBe(
      byHand
        .replace('id: 1', 'id: 7')
        .replace(
          "{id: 2, mac: '52:54:00:00:00:02', ip: 10.11.1.2}",
          "{ id: 2, mac: '52:54:00:00:00:02', ip: 10.11.1.2, image: debian-12 }",
        ),
    );
  });

  it('preserves an alias whose anchor is on another node', () => {
    const text = 'nodes:\n  n1: { id: 1, tags: &row [a] }\n  n2: { id: 2, tags: *row }\n';
    expect(changeNodes(text, new Map([['n2', { image: 'x' }]]))).toBe(text.replace('*row }', '*row, image: x }'));
    expect(changeNodes(text, new Map([['n2', { tags: ['b'] }]]))).toBe(text.replace('*row', '[ b ]'));
  });

  it('preserves CRLF line endings', () => {
    const crlf = quick.replaceAll('\n', '\r\n');
    expect(changeNodes(crlf, new Map([['n3', { boot: 'local' }]]))).toBe(
      crlf.replace('10.11.1.3 }', '10.11.1.3, boot: local }'),
    );
  });
});

describe('a renamed node', () => {
  it('keeps its other values', () => {
    expect(
      renameNodes(
        quick,
        new Map([
          ['n1', 'n2'],
          ['n2', 'n1'],
        ]),
      ),
    ).toBe(quick.replace('n1:', 'x:').replace('n2:', 'n1:').replace('x:', 'n2:'));
    expect(renameNodes(byHand, new Map([['n2', 'window']]))).toBe(byHand.replace('"n2"', '"window"'));
  });
});

describe('removing a node', () => {
  it("preserves the other nodes' comments", () => {
    expect(removeNodes(quick, ['n1', 'n3'])).toBe(quick.replace(/ {2}n[13]: .*\n/g, ''));
    expect(removeNodes(byHand, ['n1'])).toBe(byHand.replace(/ {2}n1:[^#]*#.*\n.*\n.*\n.*\n/, ''));
  });

  it('leaves an empty map if it was the last one', () => {
    expect(parse(removeNodes(quick, ['n1', 'n2', 'n3'])).nodes).toBeNull();
  });

  it.each([['n9', /no node n9/]])('cannot be %s, which does not exist', (name, message) => {
    expect(() => removeNodes(quick, [name])).toThrow(message);
  });

  it('must not be in a flow mapping with the others', () => {
    expect(() => removeNodes('nodes: { n1: { id: 1 } }\n', ['n1'])).toThrow(/in braces/);
  });
});

describe('the nodes as they are written', () => {
  it('have all aliases resolved', () => {
    const lines = Array.from({ length: 200 }, (_, index) => `  m${index}: { id: ${index + 1}, tags: *both }\n`);
    const written = nodesAsWritten(`x: &both [a, b]\nnodes:\n${lines.join('')}`);
    expect(Object.values(written)).toEqual(lines.map((_, index) => ({ id: index + 1, tags: ['a', 'b'] })));
  });
});

describe('a value on a command line', () => {
  it('preserves strings that look like numbers', () => {
    expect(valueFromText('options', '{ domain-name: 007, interface-mtu: 1400, 0x10: 1e3 }')).toEqual({
      'domain-name': '007',
      'interface-mtu': 1400,
      '0x10': '1e3',
    });
    expect(valueFromText('tags', '[007, 1e3, true]')).toEqual(['007', '1e3', 'true']);
    expect(valueFromText('id', '7')).toBe(7);
  });

  it('cannot be an alias, whose anchor is elsewhere', () => {
    expect(() => valueFromText('options', '{ a: *b }')).toThrow('{ a: *b } is not a valid YAML value');
  });
});

describe('any series of edits', () => {
  const edit = fc.record({
    node: fc.constantFrom('n1', 'n2', 'n3'),
    key: fc.constantFrom('image', 'boot', 'id', 'tags'),
    value: fc.constantFrom<unknown>('a', 'local', 9, ['x', 'y'], undefined),
  });
  it('gives the nodes that a YAML parser reads, and keeps all comments', async () => {
    await fc.assert(
      fc.property(
        fc.array(edit, { maxLength: 6 }),
        fc.constantFrom(quick, quick.replaceAll('\n', '\r\n')),
        (edits, before) => {
          const wanted = parse(before).nodes;
          let text = before;
          for (const { node, key, value } of edits) {
            text = changeNodes(text, new Map([[node, { [key]: value }]]));
            if (value === undefined) delete wanted[node][key];
            else wanted[node][key] = value;
          }
          expect(parse(text).nodes).toEqual(wanted);
          for (const comment of before.match(/#.*/g) ?? []) expect(text).toContain(comment);
        },
      ),
      { numRuns: propertyRuns(50) },
    );
  });
});
