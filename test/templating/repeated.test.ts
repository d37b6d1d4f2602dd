// Templates whose result several nodes share, and templates for users and groups.
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { renderOverlay } from '../../src/templating/render.ts';
import type { RenderContext } from '../../src/templating/scopes.ts';
import { compileStrictly } from '../../src/templating/strict-handlebars.ts';
import type { OverlayFile } from '../../src/vfs/graft.ts';

const context: RenderContext = {
  farm: { name: 'lab' },
  nodes: Array.from({ length: 300 }, (_, index) => ({
    name: `n${index}`,
    profile: index % 2 === 0 ? 'even' : 'odd',
    network: { server: '10.0.0.1', ...(index % 3 === 0 ? { router: '10.0.0.254' } : {}) },
    list: index % 5 === 0 ? [] : [{ a: index % 5 }],
    vars: { colour: index % 4 === 0 ? 'red' : 'blue' },
  })),
  users: [{ name: 'ann', uid: 1001 } as { name: string }, { name: 'bob', uid: 1002 } as { name: string }],
  groups: [{ name: 'students' }],
  memberships: [{ user: 'ann', group: 'students' }],
};

const rendered = (path: string, text: string): readonly OverlayFile[] =>
  renderOverlay(
    [{ path, origin: path, mode: 0o644, size: 0, body: { kind: 'template', bytes: Buffer.from(text) } }],
    context,
  );
const bytesOf = (files: readonly OverlayFile[]): readonly unknown[] =>
  files.map(({ body }) => (body.kind === 'bytes' ? body.bytes : body));

describe('a per-node template', () => {
  it('a template is rendered once for all nodes with the same values', () => {
    const files = rendered('a$$HOST={{node.name}}$$.hbs', '{{#if (eq node.profile "even")}}2{{else}}1{{/if}}');
    expect(files).toHaveLength(300);
    expect(new Set(bytesOf(files)).size).toBe(2);
  });

  it('a template is rendered for each node if all nodes differ', () => {
    const files = rendered('a$$HOST={{node.name}}$$.hbs', '{{#each node.list}}{{/each}}{{node.name}}');
    expect(
      new Set(files.map(({ path, body }) => `${path} ${body.kind === 'bytes' ? body.bytes.toString() : ''}`)).size,
    ).toBe(300);
    expect(files.find(({ path }) => path === 'a$$HOST=n257$$')?.body).toEqual({
      kind: 'bytes',
      bytes: Buffer.from('n257'),
    });
  });

  it('a template that omits one node omits all nodes with the same values', () => {
    expect(
      rendered(
        'a$$HOST={{node.name}}$$.hbs',
        '{{#unless node.list}}{{omit}}{{/unless}}{{#each node.list}}{{a}}{{/each}}',
      ),
    ).toHaveLength(240);
  });

  it.each([
    ['{{node.profile}} {{farm.name}}', [['node', 'profile']]],
    [
      '{{#each node.list}}{{a}}{{../node.network.server}}{{/each}}',
      [
        ['node', 'list'],
        ['node', 'network', 'server'],
      ],
    ],
    [
      '{{@root.node.name}}{{this.node.profile}}',
      [
        ['node', 'name'],
        ['node', 'profile'],
      ],
    ],
    ['{{#each nodes}}{{name}}{{/each}}', []],
    ['{{#each node.list}}{{#if @last}}{{this}}{{/if}}{{/each}}', [['node', 'list']]],
    ['{{#with node.network}}{{lookup this "server"}}{{/with}}', [['node', 'network']]],
    ['{{#each node.list}}{{lookup .. "node"}}{{/each}}', undefined],
    ['{{#each node.list}}{{else}}{{lookup this "node"}}{{/each}}', undefined],
    ['{{#with (lookup this "node")}}{{this}}{{/with}}', undefined],
    ['{{lookup (lookup nodes 0) node.profile}}', [['node', 'profile']]],
    ['{{#with node}}{{name}}{{/with}}', undefined],
    [
      '{{vars.colour}}{{#each vars.disks}}{{size}}{{/each}}',
      [
        ['vars', 'colour'],
        ['vars', 'disks'],
      ],
    ],
    ['{{#each vars}}{{this}}{{/each}}', undefined],
    ['{{lookup node "name"}}', undefined],
    ['{{lookup @root "node"}}', undefined],
    ['{{#each nodes}}{{#with ..}}{{#with node}}x{{/with}}{{/with}}{{/each}}', undefined],
    ['{{#each this}}{{@key}}{{/each}}', undefined],
  ])('the template %s reads the values %j of a node', (text, paths) => {
    expect(compileStrictly(text).reads(['node', 'vars'])).toEqual(paths);
  });

  it('shared results equal those of rendering for each node', async () => {
    const piece = fc.constantFrom(
      '{{node.name}}',
      '{{node.profile}}',
      '{{vars.colour}}',
      '{{#with vars}}{{colour}}{{/with}}',
      '{{node.network.server}}',
      '{{#if node.network.router}}{{node.network.router}}{{else}}-{{/if}}',
      '{{#each node.list}}{{a}}{{../node.profile}}{{@root.node.name}}{{/each}}',
      '{{#with node}}{{profile}}{{/with}}',
      '{{#with node.network}}{{server}}{{/with}}',
      '{{lookup node "profile"}}',
      '{{#each node.list}}{{lookup this "a"}}{{/each}}',
      '{{#if (eq node.profile "odd")}}{{omit}}{{/if}}',
      '{{farm.name}}',
      'text\n',
    );
    await fc.assert(
      fc.property(fc.array(piece, { maxLength: 4 }), (pieces) => {
        const text = pieces.join('');
        const nodes = context.nodes.slice(0, 40);
        const again = nodes.flatMap((node) =>
          renderOverlay(
            [
              {
                path: 'a-{{node.name}}.hbs',
                origin: 'a',
                mode: 0o644,
                size: 0,
                body: { kind: 'template', bytes: Buffer.from(text) },
              },
            ],
            {
              ...context,
              nodes: [node],
            },
          ),
        );
        // None of the template fragments reads `nodes`.
        const sorted = [...again].sort((a, b) => (a.path < b.path ? -1 : 1));
        const files = renderOverlay(
          [
            {
              path: 'a-{{node.name}}.hbs',
              origin: 'a',
              mode: 0o644,
              size: 0,
              body: { kind: 'template', bytes: Buffer.from(text) },
            },
          ],
          {
            ...context,
            nodes,
          },
        );
        expect(files.map(({ path, body }) => [path, body])).toEqual(sorted.map(({ path, body }) => [path, body]));
      }),
      { numRuns: 20 },
    );
  });

  it('an `each` block containing only a number prints that number', () => {
    const [file] = rendered(
      'a$$HOST={{node.name}}$$.hbs',
      '{{#each node.list}}{{lookup this "a"}}{{/each}} {{node.name}}',
    ).slice(1);
    expect(file?.body).toEqual({ kind: 'bytes', bytes: Buffer.from('1 n1') });
  });

  it('a missing value is an error that names the node', () => {
    expect(() => rendered('a$$HOST={{node.name}}$$.hbs', '{{node.network.router}}')).toThrow(
      /for node n1: "node.network.router" is not defined/,
    );
  });
});

describe('a template for users and groups', () => {
  it.each([
    ['{{user.uid}}.user.hbs', '{{user.name}} of {{nodes.length}}', ['1001.user: ann of 300', '1002.user: bob of 300']],
    ['{{group.name}}.group.hbs', '{{users.length}}', ['students.group: 2']],
    ['{{membership.user}}:{{membership.group}}.hbs', '{{membership.group}}', ['ann:students: students']],
  ])('a template is rendered for each user or group: %s', (path, text, files) => {
    expect(
      rendered(path, text).map(
        ({ path: landed, body }) => `${landed}: ${body.kind === 'bytes' ? body.bytes.toString() : ''}`,
      ),
    ).toEqual(files);
  });

  it('a per-user template cannot use `node`', () => {
    expect(() => rendered('{{user.uid}}.hbs', '{{node.name}}')).toThrow(/for user ann: "node.name"/);
  });
});
