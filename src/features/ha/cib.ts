// Generates the farm's part of Pacemaker's configuration, for `cibadmin --modify`. See "Pacemaker Explained".

import type { Farm } from '../../config/farm.ts';
import type { HaServer, HaSetting } from './settings.ts';
import { selfFenceSeconds } from './timeouts.ts';

export const drbdResource = 'farm';
export const drbdDevice = '/dev/drbd0';

type Values = Readonly<Record<string, string | number>>;
type Lines = readonly string[];

interface Resource {
  readonly id: string;
  readonly agent: Values;
  readonly parameters?: Values;
  /** Parameters that differ between the servers. */
  readonly onServer?: (server: HaServer) => Values;
  readonly operations: readonly Values[];
}

const group = 'farm';
const drbdClone = 'farm-drbd-clone';
const pingAttribute = 'farm-ping';

/** The score that keeps the farm where it is when the other server returns. */
const stickiness = 100;
/** Outweighs stickiness, but not the 9,990 points that DRBD takes from a disk that is behind. */
const pingScore = 5000;

/** `units`: the services that run where the farm's directory is mounted, in the order in which they start. */
export function cibText(farm: Farm, ha: HaSetting, units: readonly string[]): string {
  const isMirrored = ha.storage === 'drbd';
  const hasWatchdog = ha.servers.some(({ fence }) => fence === undefined);
  const properties = {
    'stonith-enabled': 'true',
    'stonith-watchdog-timeout': hasWatchdog ? selfFenceSeconds : 0,
    // Otherwise one failed start would keep the farm off that server.
    'start-failure-is-fatal': 'false',
  };
  const members = [fileSystem(farm, ha), ...addresses(farm), ...units.map(service)];
  const resources = [
    ...ha.servers.flatMap(fenceDevice),
    ...element('clone', { id: 'farm-ping-clone' }, primitive(ping(ha), ha)),
    ...(isMirrored ? mirror(ha) : []),
    ...element('group', { id: group }, [
      ...pairs('meta_attributes', 'farm-meta', {
        'resource-stickiness': stickiness,
        'migration-threshold': 3,
        'failure-timeout': '10min',
      }),
      ...members.flatMap((member) => primitive(member, ha)),
    ]),
  ];
  const lines = element('configuration', {}, [
    ...element('crm_config', {}, pairs('cluster_property_set', 'cib-bootstrap-options', properties)),
    ...element('resources', {}, resources),
    ...element('constraints', {}, [...nearNodes(), ...(isMirrored ? onPrimary() : [])]),
  ]);
  return `${lines.join('\n')}\n`;
}

function operation(name: string, timeoutSeconds: number, intervalSeconds = 0): Values {
  return { name, timeout: `${timeoutSeconds}s`, interval: `${intervalSeconds}s` };
}

/** A stop that times out gets the server fenced, so the timeouts are generous. */
const usualOperations = [operation('start', 300), operation('stop', 120), operation('monitor', 60, 20)];

function ocf(provider: string, type: string): Values {
  return { class: 'ocf', provider, type };
}

function fileSystem({ directory }: Farm, { storage }: HaSetting): Resource {
  return {
    id: 'farm-directory',
    agent: ocf('heartbeat', 'Filesystem'),
    parameters: { directory, fstype: 'ext4' },
    onServer: ({ disk }) => ({ device: storage === 'drbd' ? drbdDevice : disk }),
    operations: usualOperations,
  };
}

function addresses({ networks }: Farm): readonly Resource[] {
  return networks.flatMap(({ name, link, server, subnet }) =>
    link.kind === 'direct'
      ? {
          id: `farm-address-${name}`,
          agent: ocf('heartbeat', 'IPaddr2'),
          parameters: { ip: server, cidr_netmask: subnet.prefix },
          onServer: ({ interfaces }: HaServer) => ({ nic: interfaces[name] ?? link.interface }),
          operations: usualOperations,
        }
      : [],
  );
}

function service(unit: string): Resource {
  const type = unit.replace(/\.service$/, '');
  return { id: `${type}-service`, agent: { class: 'systemd', type }, operations: usualOperations };
}

function ping({ vote }: HaSetting): Resource {
  return {
    id: 'farm-ping',
    agent: ocf('pacemaker', 'ping'),
    // `dampen` outlasts a monitor, so that nothing moves when both servers lose the vote.
    parameters: { name: pingAttribute, host_list: vote, multiplier: pingScore, timeout: 2, dampen: '20s' },
    operations: [operation('start', 60), operation('stop', 60), operation('monitor', 60, 10)],
  };
}

function mirror(ha: HaSetting): Lines {
  const drbd: Resource = {
    id: 'farm-drbd',
    agent: ocf('linbit', 'drbd'),
    parameters: { drbd_resource: drbdResource },
    operations: [
      operation('start', 240),
      ...['stop', 'promote', 'demote', 'notify'].map((name) => operation(name, 120)),
      { ...operation('monitor', 60, 29), role: 'Promoted' },
      { ...operation('monitor', 60, 31), role: 'Unpromoted' },
    ],
  };
  const meta = { promotable: 'true', 'promoted-max': 1, 'clone-max': 2, notify: 'true' };
  return element('clone', { id: drbdClone }, [
    ...pairs('meta_attributes', `${drbdClone}-meta`, meta),
    ...primitive(drbd, ha),
  ]);
}

function fenceDevice({ name, fence }: HaServer): Lines {
  if (fence === undefined) return [];
  const id = `farm-fence-${name}`;
  return element('primitive', { id, class: 'stonith', type: fence.agent }, [
    ...pairs('instance_attributes', `${id}-parameters`, { ...fence.options, pcmk_host_list: name }),
    ...operations(id, [operation('monitor', 60, 60)]),
  ]);
}

/** A preference, not a ban: the farm keeps running while the vote is off. */
function nearNodes(): Lines {
  const id = 'farm-near-nodes';
  const expression = element('expression', { id: `${id}-expression`, attribute: pingAttribute, operation: 'defined' });
  const rule = element('rule', { id: `${id}-rule`, 'score-attribute': pingAttribute }, expression);
  return element('rsc_location', { id, rsc: group }, rule);
}

function onPrimary(): Lines {
  const place = { rsc: group, 'with-rsc': drbdClone, 'with-rsc-role': 'Promoted', score: 'INFINITY' };
  // biome-ignore lint/suspicious/noThenProperty: Pacemaker's name
  const order = { first: drbdClone, 'first-action': 'promote', then: group, 'then-action': 'start' };
  return [
    ...element('rsc_colocation', { id: 'farm-on-primary', ...place }),
    ...element('rsc_order', { id: 'farm-after-promotion', ...order }),
  ];
}

function primitive({ id, agent, parameters, onServer, operations: all }: Resource, { servers }: HaSetting): Lines {
  return element('primitive', { id, ...agent }, [
    ...(parameters === undefined ? [] : pairs('instance_attributes', `${id}-parameters`, parameters)),
    ...servers.flatMap((server) => (onServer === undefined ? [] : serverPairs(id, server.name, onServer(server)))),
    ...operations(id, all),
  ]);
}

function serverPairs(resource: string, server: string, values: Values): Lines {
  const id = `${resource}-on-${server}`;
  const test = { id: `${id}-expression`, attribute: '#uname', operation: 'eq', value: server };
  const rule = element('rule', { id: `${id}-rule`, score: 'INFINITY' }, element('expression', test));
  return pairs('instance_attributes', id, values, rule);
}

function operations(resource: string, all: readonly Values[]): Lines {
  const lines = all.flatMap((each) =>
    element('op', { id: `${resource}-${each['name']}-${each['interval']}`, ...each }),
  );
  return element('operations', {}, lines);
}

function pairs(tag: string, id: string, values: Values, rule: Lines = []): Lines {
  const lines = Object.entries(values).flatMap(([name, value]) =>
    element('nvpair', { id: `${id}-${name}`, name, value }),
  );
  return element(tag, { id }, [...rule, ...lines]);
}

function element(tag: string, attributes: Values, children: Lines = []): Lines {
  const escaped = (value: string | number): string =>
    String(value).replace(/[&<>"\n]/g, (character) => `&#${character.charCodeAt(0)};`);
  const start = [tag, ...Object.entries(attributes).map(([name, value]) => `${name}="${escaped(value)}"`)].join(' ');
  return children.length === 0 ? [`<${start}/>`] : [`<${start}>`, ...children.map((line) => `  ${line}`), `</${tag}>`];
}
