// Rendering of overlay templates, and errors for missing values.

import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, it } from 'vitest';
import type { FarmError } from '../../src/base/errors.ts';
import { builtinOverlays } from '../../src/cli/package.ts';
import { parseFarm } from '../../src/config/config.ts';
import { farmMap } from '../../src/overlays/own-map.ts';
import { templateValues } from '../../src/overlays/values.ts';
import { type OverlaySource, renderOverlay } from '../../src/templating/render.ts';
import type { RenderContext } from '../../src/templating/scopes.ts';
import { readOverlaySources } from '../../src/templating/sources.ts';

const nodes = [{ name: 'n1' }, { name: 'n2' }];

function template(path: string, text: string): OverlaySource {
  return {
    path,
    origin: `/overlay/${path}`,
    mode: 0o644,
    size: 0,
    body: { kind: 'template', bytes: Buffer.from(text) },
  };
}

function render(path: string, text: string, context: RenderContext = { farm: { name: 'lab' }, nodes }) {
  return renderOverlay([template(path, text)], context).map(({ path: name, mode, body }) => [
    name,
    mode.toString(8),
    body.kind === 'bytes' ? body.bytes.toString() : body.kind,
  ]);
}

function errorOf(action: () => unknown): FarmError {
  try {
    action();
  } catch (error) {
    return error as FarmError;
  }
  throw new Error('no error');
}

/** Builds partials p1, p2 and so on, each including the previous one twice. */
function doubling(count: number): string {
  return Array.from({ length: count }, (_, at) => `{{#*inline "p${at + 1}"}}{{> p${at}}}{{> p${at}}}{{/inline}}`).join(
    '',
  );
}

describe('an overlay template', () => {
  it('a template is rendered once for the farm', () => {
    expect(render('etc/motd.hbs', 'Welcome to {{farm.name}}, {{nodes.length}} nodes & more\n')).toEqual([
      ['etc/motd', '644', 'Welcome to lab, 2 nodes & more\n'],
    ]);
  });

  it('a template with `node` in its name is rendered for each node', () => {
    expect(render('etc/hostname$$HOST={{node.name}}$$.hbs', '{{!-- mode=0600 --}}\n{{node.name}}\n')).toEqual([
      ['etc/hostname$$HOST=n1$$', '600', 'n1\n'],
      ['etc/hostname$$HOST=n2$$', '600', 'n2\n'],
    ]);
  });

  it('a template can produce a symlink with a per-node target', () => {
    const files = renderOverlay(
      [template('etc/x$$HOST={{node.name}}$$.hbs', '{{!-- symlink --}}\n/srv/{{node.name}}\n')],
      { farm: {}, nodes },
    );
    expect(files.map(({ path, body }) => [path, body])).toEqual([
      ['etc/x$$HOST=n1$$', { kind: 'symlink', target: '/srv/n1' }],
      ['etc/x$$HOST=n2$$', { kind: 'symlink', target: '/srv/n2' }],
    ]);
  });

  it.each([
    ['rounds', '{{#each nodes}}{{#each @root.nodes}}x{{/each}}{{/each}}', 1100, /more than 1000000 rounds of each/],
    [
      'text',
      '{{#each nodes}}{{#each ../nodes}}{{@root.farm.text}}{{/each}}{{/each}}',
      100,
      /more than 128 MiB of text/,
    ],
    [
      'partials',
      `{{#*inline "p0"}}x{{/inline}}${doubling(30)}{{> p30}}`,
      1,
      /more than 1000000 rounds of each and partials/,
    ],
    ['a partial in itself', '{{#*inline "x"}}{{> x}}{{/inline}}{{> x}}', 1, /more than 100 partials within each other/],
    [
      'text of partials',
      `{{#*inline "p0"}}{{farm.text}}{{/inline}}${doubling(14)}{{> p14}}`,
      1,
      /more than 128 MiB of text/,
    ],
    ['text without each', '{{farm.text}}'.repeat(3000), 1, /more than 128 MiB of text/],
  ])('a template that is too expensive fails with an error naming it: %s', (_, text, count, message) => {
    const many = Array.from({ length: count }, (_each, index) => ({ name: `n${index}` }));
    const error = errorOf(() => render('etc/large.hbs', text, { farm: { text: 'x'.repeat(50_000) }, nodes: many }));
    expect(error).toMatchObject({
      code: 'overlay.limit',
      message: expect.stringMatching(/^\/overlay\/etc\/large\.hbs.*too much work/),
    });
    expect(error.message).toMatch(message);
  });

  it.each([
    ['its tags have more than 50000 characters', '{{farm.name}}'.repeat(5000)],
    ['its tags have more than 50000 characters', '\\{{'.repeat(20_000)],
    ['a tag has more than 2000 characters', `{{a ${'(a '.repeat(1000)}}}`],
  ])('a template is not parsed if %s', (message, text) => {
    const error = errorOf(() => render('etc/large.hbs', text, { farm: {}, nodes: [] }));
    expect(error.message).toBe(`/overlay/etc/large.hbs: ${message}`);
  });

  it('a long comment counts as text', () => {
    const text = `{{! ${'word '.repeat(20_000)}}}text`;
    expect(render('a.hbs', text, { farm: {}, nodes: [] })).toEqual([['a', '644', 'text']]);
  });

  it.each([
    ['{{#*inline "x"}}[{{farm.name}}]{{/inline}}{{> x}}{{#if farm.name}}{{> x}}{{/if}}', '[lab][lab]'],
    ['{{#*inline "x"}}<{{> @partial-block}}>{{/inline}}{{#> x}}in {{node.name}}{{/x}}', '<in n1>'],
    ['{{#*inline "x"}}{{a}} {{name}}{{/inline}}{{> x node a=farm.name}}', 'lab n1'],
    ['{{#*inline "x"}}\nline\n{{/inline}}\n  {{> x}}\nend', '  line\nend'],
    [
      '{{#*inline "x"}}{{name}}{{/inline}}{{#each nodes as |one|}}{{> x one}} {{one.name}} {{../farm.name}}{{/each}}',
      'n1 n1 lab',
    ],
  ])("a template's inline partials work: %s", (text, rendered) => {
    expect(render('a-{{node.name}}.hbs', text, { farm: { name: 'lab' }, nodes: [{ name: 'n1' }] })).toEqual([
      ['a-n1', '644', rendered],
    ]);
  });

  it('a template can leave out nodes', () => {
    const text = '{{#unless (lookup node "x")}}{{/unless}}{{#if node.first}}yes{{else}}{{omit}}{{/if}}';
    const context = {
      farm: {},
      nodes: [
        { name: 'n1', first: true, x: 1 },
        { name: 'n2', first: false, x: 1 },
      ],
    };
    expect(render('a-{{node.name}}.hbs', text, context as never)).toEqual([['a-n1', '644', 'yes']]);
  });

  it('a missing value is an error with file, line and node, never an empty string', () => {
    const error = errorOf(() => render('etc/a$$HOST={{node.name}}$$.hbs', 'one\ntwo {{node.colour}}\n'));
    expect(error.code).toBe('overlay.render');
    expect(error.message).toMatch(
      /^\/overlay\/etc\/a\$\$HOST=\{\{node.name\}\}\$\$\.hbs:2:\d+: for node n1: "node.colour" is not defined/,
    );
  });

  it.each([
    ['{{#each node.shraed}}x{{/each}}', '1:9', '"node.shraed" is not defined'],
    ['\n{{node.netwrok.router}}', '2:1', '"node.netwrok.router": cannot read "router" of an undefined value'],
    ['{{#if node.netwrok.router}}x{{/if}}', '1:7', '"node.netwrok.router": cannot read "router" of an undefined value'],
    ['{{#each node.list as |one|}}{{one.nme}}{{/each}}', '1:29', '"one.nme" is not defined'],
    ['{{#each node.list}}{{@nme}}{{/each}}', '1:20', '"@nme" is not defined'],
    ['{{#if (eq node.nme "n1")}}x{{/if}}', '1:11', '"node.nme" is not defined'],
    ['{{eq node.name}}', '1:1', 'eq compares two values'],
    ['{{lookup node "nme"}}', '1:1', 'lookup finds no "nme"'],
    ['{{#with node.nme}}x{{/with}}', '1:9', '"node.nme" is not defined'],
    ['{{#each node.name}}x{{/each}}', '1:1', 'each needs a list'],
    ['{{node.list}}', '1:1', '"node.list" is a list or mapping, not text: select one of its fields'],
    ['{{node.constructor}}', '1:1', '"node.constructor" is not defined'],
    ['{{../name}}', '1:1', '"../name": cannot read "name" of an undefined value'],
  ])('a missing value is an error in %s', (text, place, errorText) => {
    const context = { farm: {}, nodes: [{ name: 'n1', list: [{ a: 1 }] }] };
    expect(errorOf(() => render('a$$HOST={{node.name}}$$.hbs', text, context)).message).toBe(
      `/overlay/a$$HOST={{node.name}}$$.hbs:${place}: for node n1: ${errorText}`,
    );
  });

  it.each([
    ['{{#if node.router}}r{{else if (eq node.profile "gpu")}}g{{/if}}', 'g'],
    ['{{#unless (eq node.profile "lab")}}no lab{{/unless}}', 'no lab'],
    [
      '{{#each node.list as |one|}}{{one.a}}{{../node.name}}{{@index}}{{/each}}{{^node.list}}none{{/node.list}}',
      '1n10',
    ],
    ['{{#with node}}{{name}}{{@root.farm.name}}{{#with (lookup list 0)}}{{a}}{{/with}}{{/with}}', 'n1lab1'],
  ])('a template can test optional values: %s', (text, rendered) => {
    const context = { farm: { name: 'lab' }, nodes: [{ name: 'n1', profile: 'gpu', list: [{ a: 1 }] }] };
    expect(render('a-{{node.name}}.hbs', text, context)).toEqual([['a-n1', '644', rendered]]);
  });

  it.each([
    ['a$$HOTS={{node.name}}$$', 'ends in $$HOTS=n1$$, which is not a tag'],
    ['a$$HOST={{farm.empty}}$$', 'ends in $$HOST=$$, which is not a tag'],
    ['a$$IP={{node.name}}$$', 'ends in $$IP=n1$$, which is not a tag'],
    ['a{{node.text}}', 'has a control character'],
    [`${'a'.repeat(253)}{{node.name}}x`, 'has a name longer than 255 bytes'],
  ])('a file cannot have the name %s', (name, fault) => {
    const context = { farm: { empty: '' }, nodes: [{ name: 'n1', text: 'a\nb' }] };
    const { code, message } = errorOf(() => render(`${name}.hbs`, 'x', context));
    expect([code, message.includes(fault)]).toEqual(['overlay.path', true]);
  });

  it('a template that uses `node` must have it in its name', () => {
    expect(errorOf(() => render('etc/a.hbs', '{{node.name}}')).message).toContain('for all nodes');
  });

  it('a syntax error is reported with its location', () => {
    expect(errorOf(() => render('etc/a.hbs', '{{#if farm.name}}')).code).toBe('overlay.template');
  });

  it('a file cannot be placed outside of the root', () => {
    expect(errorOf(() => render('../etc/passwd.hbs', 'x')).code).toBe('overlay.path');
    expect(errorOf(() => render('{{node.name}}/x.hbs', 'x', { farm: {}, nodes: [{ name: '..' }] } as never)).code).toBe(
      'overlay.path',
    );
  });
});

it('the built-in overlay has no symlinks on disk, because npm would leave them out of the package', () => {
  const sources = readOverlaySources(builtinOverlays);
  expect(sources.filter(({ body }) => body.kind === 'symlink')).toEqual([]);
  expect(sources.length).toBeGreaterThan(10);
});

it('the built-in overlay of a sample farm equals the golden file', () => {
  const text = readFileSync(new URL('./sample-farm.yaml', import.meta.url), 'utf8');
  const farm = parseFarm(text, '/srv/sample');
  const files = renderOverlay(
    readOverlaySources(builtinOverlays),
    templateValues(farm, Buffer.alloc(32, 7), farmMap(farm)),
  );
  const printed = files
    .map(
      ({ path, mode, body }) =>
        `=== ${path} ${mode.toString(8)}\n${body.kind === 'bytes' ? body.bytes.toString() : body.kind === 'symlink' ? `-> ${body.target}\n` : ''}`,
    )
    .join('');
  const golden = fileURLToPath(new URL('../golden/overlay.txt', import.meta.url));
  if (process.env['UPDATE_GOLDEN'] !== undefined) writeFileSync(golden, printed);
  expect(printed).toBe(readFileSync(golden, 'utf8'));
});

describe('two files with one path', () => {
  const context = { farm: { name: 'lab' }, nodes: nodes.map((node) => ({ ...node, rack: 'a' })) };
  const clashOf = (...paths: readonly string[]) =>
    errorOf(() =>
      renderOverlay(
        paths.map((path) => template(path, 'text')),
        context,
      ),
    );

  it('are both named if they come from two sources', () => {
    const { code, message, hint } = clashOf('n1.hbs', '{{node.name}}.hbs');
    expect(code).toBe('overlay.clash');
    expect(message).toBe('/overlay/{{node.name}}.hbs: a second file is rendered as n1; the first is /overlay/n1.hbs');
    expect(hint).not.toContain('{{node.name}}');
  });

  it('need the node in the name if they come from one template that lacks it', () => {
    expect(clashOf('{{node.rack}}.hbs').hint).toMatch(/for each node, .* such as \{\{node.name}}$/);
  });
});
