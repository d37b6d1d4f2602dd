// setpe: sets, shows and removes the map of this node. openMosix setpe(1), src/agent/openmosix.md 1.3 and 1.4.
import { type Ipv4, isLoopback, parseIpv4 } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { type Hosts, parseHosts } from '../../cluster/map/hosts.ts';
import { parseMap } from '../../cluster/map/map.ts';
import { type ClusterMap, expandMap, ownId } from '../../cluster/map/nodes.ts';
import { selfNode } from './hpc.ts';
import { exitNo, exitOk, readOptions, type Tool, type ToolEnvironment, toolUsageError } from './tool.ts';

export const usage = `setpe -w|-W [-n inet] [-c] [-p ID] [-g 0|1|2] [-f FILE|-]
setpe -r [-f FILE|-]
setpe -off`;

interface SetpeRequest {
  readonly action: 'write' | 'read' | 'off' | 'check' | 'gateways';
  readonly id: number | undefined;
  readonly gateways: number | undefined;
  readonly file: string | undefined;
}

export const setpe: Tool = (args, env) => {
  const request = parse(args);
  const { hpc } = env;
  if (request.action === 'off') hpc.write('admin/mospe', '0\n');
  else if (request.action === 'read') show(request, env);
  else if (request.action === 'gateways') hpc.write('admin/gateways', `${request.gateways}\n`);
  else {
    const file = request.file ?? '-';
    const text = env.readText(file);
    const source = file === '-' ? 'standard input' : file;
    if (request.action === 'check') return runCheck(text, source, request, env);
    check(text, source, request, env);
    if (request.gateways !== undefined) hpc.write('admin/gateways', `${request.gateways}\n`);
    hpc.write('admin/config', text.endsWith('\n') ? text : `${text}\n`);
  }
  return exitOk;
};

/** Implements -c. An invalid table gives exit status 1. */
function runCheck(text: string, source: string, request: SetpeRequest, env: ToolEnvironment): number {
  try {
    const { id, map } = check(text, source, request, env);
    env.out(`the table is consistent: ${map.addresses.size} nodes, this is openMosix #${id}\n`);
    return exitOk;
  } catch (error) {
    if (!(error instanceof FarmError) || !error.code.startsWith('map.')) throw error;
    env.stderr(`setpe: ${error.message}\n${error.hint === undefined ? '' : `  ${error.hint}\n`}`);
    return exitNo;
  }
}

function parse(args: readonly string[]): SetpeRequest {
  const options = readOptions(
    args.filter((arg) => arg !== '-off'),
    'setpe',
    'wWrc',
    'pgnf',
    usage,
  );
  const values = new Map(options.map(({ letter, value }) => [`-${letter}`, value]));
  const actions = ['-w', '-W', '-r', '-off'].filter(
    (action) => values.has(action) || (action === '-off' && args.includes(action)),
  );
  if (actions.length > 1) throw toolUsageError(`${actions.join(' and ')} cannot be combined`, usage);
  const net = values.get('-n');
  if (net !== undefined && net !== 'inet')
    throw toolUsageError(`"${net}" is not a supported network type: only inet is`, usage);
  const common = {
    id: number(values.get('-p'), '-p', 1, 65_535),
    gateways: number(values.get('-g'), '-g', 0, 2),
    file: values.get('-f'),
  };
  const [action] = actions;
  if (action === '-r') return { action: 'read', ...common };
  if (action === '-off') return { action: 'off', ...common };
  if (values.has('-c')) return { action: 'check', ...common };
  if (action !== undefined) return { action: 'write', ...common };
  if (common.gateways !== undefined) return { action: 'gateways', ...common };
  throw toolUsageError('specify an action', usage);
}

function number(text: string | undefined, option: string, min: number, max: number): number | undefined {
  if (text === undefined) return undefined;
  const value = /^\d{1,5}$/.test(text) ? Number(text) : -1;
  if (value >= min && value <= max) return value;
  throw toolUsageError(`${option} takes a number from ${min} to ${max}, not "${text}"`, usage);
}

/** Validates the table for this machine before it is sent to the agent. */
function check(
  text: string,
  source: string,
  request: SetpeRequest,
  env: ToolEnvironment,
): { readonly id: number; readonly map: ClusterMap } {
  const { entries, warnings } = parseMap(text, source);
  const hosts = parseHosts(env.readText('/etc/hosts'));
  const map = expandMap(entries, hosts, source);
  for (const { line, message } of warnings)
    env.stderr(`setpe: warning: ${source}${line === undefined ? '' : ` line ${line}`}: ${message}\n`);
  const local = env.addresses();
  const id = ownNumber(
    map,
    local.map(({ address }) => address),
    request.id,
    source,
    env,
    hosts,
  );
  return { id, map };
}

/**
 * Finds this machine's id by trying all its addresses; the host name appears only in messages. openMosix resolved the
 * host name, and usually failed on 127.0.0.1 in /etc/hosts.
 */
function ownNumber(
  map: ClusterMap,
  local: readonly Ipv4[],
  wanted: number | undefined,
  source: string,
  env: ToolEnvironment,
  hosts: Hosts,
): number {
  const named = hosts.get(env.hostname.toLowerCase()) ?? [];
  const isLoopbackName = named.length > 0 && named.every(isLoopback);
  if (wanted !== undefined) return verifyRequestedId(map, local, wanted, source);
  try {
    const id = ownId(map, local, source);
    if (isLoopbackName)
      env.stderr(
        `setpe: note: ${env.hostname} is ${named[0]} in /etc/hosts; took ${map.addresses.get(id) ?? 'an address'} of an interface instead\n`,
      );
    return id;
  } catch (error) {
    if (!(error instanceof FarmError) || error.code !== 'map.self') throw error;
    const mine = named[0] ?? local.find((address) => !isLoopback(address)) ?? parseIpv4('127.0.0.1');
    const interfaces = env.addresses().map((each) => `${each.interface} ${each.address}`);
    const fix = isLoopbackName
      ? `In /etc/hosts, move ${env.hostname} from the line of ${named[0]} to one with its network address, or add`
      : 'Add';
    throw new FarmError(
      'map.self',
      `the supplied table is well-formed, but my IP address (${mine}) is not there; this machine has: ${interfaces.join(', ')}`,
      `${fix} a line to the table: "ID ADDRESS 1"`,
      error,
    );
  }
}

function verifyRequestedId(map: ClusterMap, local: readonly Ipv4[], wanted: number, source: string): number {
  const own = local.filter((address) => map.ids.get(address) === wanted);
  if (own.length > 0) return wanted;
  const address = map.addresses.get(wanted);
  throw new FarmError(
    'map.self',
    address === undefined
      ? `${source} has no node ${wanted}`
      : `node ${wanted} has the address ${address} in ${source}, which this machine does not have`,
    'a node is identified by its address: correct the table or the address',
  );
}

/** Writes the table to a file in -w format, or prints it in openMosix's format. */
function show(request: SetpeRequest, env: ToolEnvironment): void {
  const table = env.hpc.read('admin/config');
  if (request.file !== undefined) {
    env.writeText(request.file, table === '' ? '' : `${table}\n`);
    return;
  }
  const self = selfNode(env.hpc);
  const { entries } = parseMap(table, 'the active table');
  const lines = entries.map((entry) => {
    if (entry.kind === 'alias') return `openMosix #${entry.id} is also at ${entry.host}`;
    return `openMosix range ${entry.id}-${entry.id + entry.count - 1} begins at ${entry.host}`;
  });
  const total = entries.reduce((sum, entry) => sum + (entry.kind === 'range' ? entry.count : 0), 0);
  const head = [`This is openMosix #${self.id}`, 'Network protocol: 2 (AF_INET)'];
  env.out([...head, ...lines, `Total configured: ${total}`].map((line) => `${line}\n`).join(''));
}
