// Compares the statements that farm renders itself with plain Handlebars.
import * as fc from 'fast-check';
import Handlebars from 'handlebars';
import { expect, it } from 'vitest';
import { compileStrictly } from '../../src/templating/strict-handlebars.ts';

const values = { yes: true, no: false, zero: 0, empty: '', none: [], list: ['a', 'b'], map: {}, node: { name: 'n1' } };
const tested = fc.constantFrom(...Object.keys(values), 'absent', 'node.name', 'node.absent', '@root.yes');
const plain = fc.constantFrom('x', ' ', '\n', '\n  ', '{{! note }}', '{{node.name}}', '{{~no~}}', '{{@root.zero}} ');

const { template } = fc.letrec<{ template: string; block: string }>((tie) => ({
  template: fc
    .array(fc.oneof({ maxDepth: 2 }, plain, plain, tie('block')), { maxLength: 4 })
    .map((all) => all.join('')),
  block: fc.oneof(
    fc
      .tuple(
        fc.constantFrom('if', 'unless'),
        tested,
        tie('template'),
        fc.constantFrom('', '{{else}}', '{{~else~}}', '{{else if no}}'),
        tie('template'),
      )
      .map(([name, path, first, between, second]) => `{{#${name} ${path}}}${first}${between}${second}{{/${name}}}`),
    fc.constantFrom('{{#each list}}\n{{this}}{{../no}}\n{{/each}}', '{{#with node}} {{name}}\n  {{/with}}'),
  ),
}));

it('conditions, loops and the spaces around them are rendered as by Handlebars', async () => {
  await fc.assert(
    fc.property(template, (text) => {
      expect(compileStrictly(text)(values)).toBe(Handlebars.compile(text)(values));
    }),
  );
});

it('an inline partial is found from another statement', () => {
  expect(compileStrictly('{{#*inline "name"}}{{node.name}}{{/inline}}{{#if yes}}{{> name}}{{/if}}')(values)).toBe('n1');
});

it('two numbers side by side are not added up', () => {
  expect(compileStrictly('{{#each list}}{{id}}{{id}}{{/each}}')({ list: [{ id: 1 }] })).toBe('11');
});
