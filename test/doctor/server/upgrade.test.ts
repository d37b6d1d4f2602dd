// Which steps of an upgrade farm doctor names, and on which farms.
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it } from 'vitest';
import { builtinOverlays } from '../../../src/cli/package.ts';
import { agentProtocol } from '../../../src/cluster/protocol.ts';
import { parseFarm } from '../../../src/config/config.ts';
import { gatherUpgradeFacts, type UpgradeFacts, upgradeFindings } from '../../../src/doctor/server/upgrade.ts';
import type { NodeStatus } from '../../../src/nodes/machines/status-response.ts';
import { trialOverlay } from '../../../src/overlays/farm-overlay.ts';

const config = () => `name: lab
networks: { main: { interface: eth1, address: 10.11.0.1/24 } }
nodes:
  n1: { id: 1, mac: "52:54:00:00:00:01", ip: 10.11.0.11 }
  n2: { id: 2, mac: "52:54:00:00:00:02", ip: 10.11.0.12, root: ram }
`;

const node = (name: string, version: string, stage: NodeStatus['stage'] = 'up') =>
  ({ name, stage, agent: { version, protocol: agentProtocol } }) as NodeStatus;
const oldNodes = [node('n1', '0.5.0'), node('n2', '0.5.0')];

interface Situation extends Partial<UpgradeFacts> {
  /** Undefined for a server that does not tell its version. */
  readonly server: string | undefined;
  readonly serving?: boolean;
  readonly nodes?: readonly NodeStatus[];
}

function findings({ server, serving = true, nodes = oldNodes, ...facts }: Situation) {
  return upgradeFindings(
    { serving, version: server, nodes },
    { version: '0.6.0', isService: true, overriddenPaths: [], ...facts },
  );
}

it('a farm that is up to date gets no finding, nor does a stopped one', () => {
  const overriddenPaths = ['/etc/hostname'];
  const nodes = [node('n1', '0.6.0'), node('n2', '0.5.0', 'leaving')];
  expect(findings({ server: '0.6.0', nodes, overriddenPaths })).toEqual([]);
  expect(findings({ server: undefined, serving: false, nodes: [] })).toEqual([]);
});

it.each([
  [undefined, true, /server is older$/, /systemctl restart farm/],
  ['0.7.0', false, /server is 0\.7\.0$/, /^restart farm serve/],
])('a server of version %s needs only its restart', (server, isService, message, hint) => {
  expect(findings({ server, isService })).toMatchObject([
    { state: 'warn', message: expect.stringMatching(message), hint: expect.stringMatching(hint) },
  ]);
});

it('overridden built-in files are named before the restart', () => {
  expect(findings({ server: undefined, overriddenPaths: ['/etc/hostname'] }).map(({ hint }) => hint)).toEqual([
    expect.stringContaining('farm overlay diff all'),
    expect.stringContaining('systemctl restart farm'),
  ]);
});

it("only those of the farm's files count as overriding that have a built-in one's name", () => {
  const directory = mkdtempSync(join(tmpdir(), 'farm-upgrade-'));
  for (const path of ['etc/resolv.conf', 'etc/site.conf']) {
    const file = join(directory, 'overlays/root', path);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, '');
  }
  const farm = parseFarm(config(), directory);
  const installation = { builtinOverlays, version: '0.6.0', isService: true };
  const facts = gatherUpgradeFacts(farm, trialOverlay(farm, directory, builtinOverlays), installation);
  expect(facts.overriddenPaths).toEqual(['/etc/resolv.conf']);
});

it('old agents are no warning', () => {
  expect(findings({ server: '0.6.0' })).toMatchObject([
    {
      state: 'ok',
      message: 'n[1-2]: the agent changes to 0.6.0 at the next boot',
    },
  ]);
});
