// Tests the key `trusted_nodes`, and what farm doctor says about it. test/machines/trusted-nodes.test.ts moves processes.
import { describe, expect, it } from 'vitest';
import { parseFarm } from '../../../src/config/config.ts';
import { trustFindings } from '../../../src/features/sealed/trust-findings.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';

const farmWith = (value: string | undefined, sealed = true) =>
  parseFarm(
    `name: lab
sealed: ${sealed}
${value === undefined ? '' : `trusted_nodes: ${value}`}
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
profiles: { default: {}, rack: { always_on: true } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11, console_login: true }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12, tags: [locked] }
  n3: { id: 3, mac: "52:54:00:00:00:03", ip: 10.11.0.13, profile: rack }
`,
    '/farm',
  );

it.each([
  [undefined, []],
  ['[]', []],
  ['all', 'all'],
  ['all!n1', [2, 3]],
  ['n[1-2]', [1, 2]],
  ['"%rack"', [3]],
  ['[n1, "@locked"]', [1, 2]],
])('trusted_nodes: %s trusts %j', (value, nodes) => {
  expect(farmWith(value).trustedNodes).toEqual(nodes);
});

it.each([
  ['n4', 'this farm has no node n4'],
  ['[all, "@lokced"]', 'no node has the tag lokced'],
  ['n[2-1]', 'goes backwards'],
  ['true', 'write all, or node sets'],
  ['[2]', 'write all, or node sets'],
])('trusted_nodes: %s is refused', (value, message) => {
  expect(() => farmWith(value)).toThrow(new RegExp(`trusted_nodes.*${message}`));
});

describe('farm doctor', () => {
  const said = (value: string | undefined, status: object = {}, sealed = true) =>
    trustFindings(farmWith(value, sealed), [{ name: 'n2', id: 2, ...status } as NodeStatus])
      .map(({ state, message }) => `${state}: ${message}`)
      .join('\n');

  it('says where programs migrate', () => {
    expect(said(undefined)).toMatch(/^ok: no node is in `trusted_nodes`, .*$/);
    expect(said('n[2-3]')).toMatch(/^ok: .*: n\[2-3\]$/);
    expect(said('all')).toMatch(/^warn: .*root on any node/);
  });

  it('mentions the key in an unsealed farm only if it is set', () => {
    expect(said(undefined, {}, false)).toBe('');
    expect(said('n2', {}, false)).toMatch(/^warn: .* has no effect/);
  });

  it('warns of trusted nodes that anybody can take over', () => {
    expect(said('n1')).toContain('warn: n1: the node is trusted, but `console_login`');
    expect(said('n2', { seal: { attested: false } })).toContain('warn: n2: the node is trusted but not attested');
    expect(said('n3', { seal: { attested: false } })).not.toContain('warn');
  });
});
