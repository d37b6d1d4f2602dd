// API operations on nodes: inspection, registration and bulk commands.
import * as z from 'zod';
import { parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { readJson } from '../../base/json/read.ts';
import { bootActions } from '../../config/actions.ts';
import { hostLabelPattern } from '../../config/farm.ts';
import { everyNode } from '../../config/warnings.ts';
import { findImage } from '../../image-store/stored-images.ts';
import { failedOutcome } from '../../power/command.ts';
import type { CommandOutput } from '../commands.ts';
import { consoleText, type LabMachine, labMachines, typeLine } from '../lab-machines.ts';
import {
  type CommandAnswer,
  commandSchema,
  historySchema,
  labSchema,
  type PowerResults,
  powerResultsSchema,
  textSchema,
} from '../schemas.ts';
import {
  type Api,
  type Call,
  emptySchema,
  getOperation,
  nodeNamed,
  type Operation,
  postOperation,
} from './operation.ts';

const nodes = z.array(z.string()).min(1);
const mac = z
  .string()
  .refine((text) => parseMac(text) !== undefined && !text.startsWith('-'), 'expected a MAC address');
const newNode = z.strictObject({
  mac,
  name: z.string().regex(hostLabelPattern, 'expected a host name: letters, digits and inner hyphens').optional(),
});
const powerRequest = z.strictObject({
  nodes,
  order: z.enum(['on', 'off', 'cycle', 'shutdown', 'restart']),
  ifIdle: z.boolean().optional().describe('with shutdown or restart: leave the nodes that are in use (`--if-idle`)'),
});
const bootRequest = z.strictObject({ nodes, action: z.enum(bootActions), once: z.boolean().optional() });
const line = z.strictObject({ line: z.string().max(1000) });

export const machineOperations: readonly Operation[] = [
  postOperation(
    {
      path: '/nodes',
      summary: 'Add a node (`farm add-node`)',
      requestSchema: newNode,
      answer: commandSchema.extend({ name: z.string() }),
    },
    addNode,
  ),
  getOperation(
    { path: '/nodes/{name}/history', summary: "Get a node's metrics for the last hour", answer: historySchema },
    ({ api, name }) => api.lastHour.ofMachine(nodeNamed(api, name).name),
  ),
  getOperation(
    { path: '/nodes/{name}/log', summary: 'Get recent server log lines about a node', answer: textSchema },
    ({ api, name }) => ({
      text: api.recentLog.linesForNode(nodeNamed(api, name)),
    }),
  ),
  getOperation(
    {
      path: '/nodes/{name}/dhcp',
      summary: "Explain the server's DHCP reply to a node (`farm dhcp why`)",
      answer: textSchema,
    },
    dhcpWhy,
  ),
  getOperation(
    {
      path: '/nodes/{name}/files',
      summary: 'List files that differ from the image (`farm private diff`)',
      answer: textSchema,
    },
    ({ api, name }) => api.commands.run('private', 'diff', nodeNamed(api, name).name).then(combinedOutput),
  ),
  getOperation({ path: '/lab', summary: 'List the machines of a running lab', answer: labSchema }, async ({ api }) => {
    const machines = [...(await labMachines(api.live.directory)).values()];
    return Object.fromEntries(machines.map(({ name, state }) => [name, { isRunning: state === 'running' }]));
  }),
  getOperation(
    { path: '/nodes/{name}/console', summary: 'Get recent console output of a lab machine', answer: textSchema },
    async (call) => ({
      text: consoleText(await requireLabMachine(call)),
    }),
  ),
  postOperation(
    {
      path: '/nodes/{name}/console',
      summary: 'Send a line to the console of a lab machine',
      requestSchema: line,
      isSecret: true,
      answer: emptySchema,
    },
    async (typed, call) => {
      await typeLine(await requireLabMachine(call), typed.line);
      return {};
    },
  ),
  postOperation(
    {
      path: '/power',
      summary: 'Control node power (`farm power`, or `farm lab power` in a lab)',
      requestSchema: powerRequest,
      answer: powerResultsSchema,
    },
    power,
  ),
  postOperation(
    {
      path: '/boot',
      summary: 'Set the boot action of nodes (`farm boot`)',
      requestSchema: bootRequest,
      answer: commandSchema,
    },
    (wanted, { api }) =>
      api.commands
        .run('boot', ...(wanted.once === true ? ['--once'] : []), ...namesOf(api, wanted.nodes), wanted.action)
        .then(commandAnswer),
  ),
  postOperation(
    {
      path: '/image',
      summary: 'Set the image that nodes use from their next boot (`farm node set`)',
      requestSchema: z.strictObject({ nodes, image: z.string() }),
      answer: commandSchema,
    },
    (wanted, { api }) =>
      editFarm(
        api,
        'node',
        'set',
        ...namesOf(api, wanted.nodes),
        `image=${findImage(api.live.directory, wanted.image).name}`,
      ),
  ),
];

function combinedOutput({ out, errorText }: CommandOutput): { text: string } {
  return { text: `${out}${errorText}` };
}

function commandAnswer(output: CommandOutput): CommandAnswer {
  return { ...combinedOutput(output), warnings: output.errorText };
}

/** Runs a command that edits farm.yaml, and answers once the server has loaded the result. */
async function editFarm(api: Api, ...args: readonly string[]): Promise<CommandAnswer> {
  const output = await api.commands.run(...args);
  await api.live.readNow();
  return commandAnswer(output);
}

/** Accepts only existing node names, so none can be parsed as an option or pattern. */
function namesOf(api: Api, names: readonly string[]): readonly string[] {
  if (names.includes(everyNode))
    throw new FarmError(
      'page.invalid',
      `commands take the name ${everyNode} to mean every node`,
      'rename the node of that name in farm.yaml',
    );
  return [...new Set(names)].map((name) => nodeNamed(api, name).name);
}

async function addNode(
  { mac: macAddress, name }: z.infer<typeof newNode>,
  { api }: Call,
): Promise<CommandAnswer & { name: string }> {
  const answer = await editFarm(api, 'add-node', ...(name === undefined ? [] : [`--name=${name}`]), macAddress);
  return { ...answer, name: answer.text.split(' ', 1)[0] ?? '' };
}

async function dhcpWhy({ api, name }: Call): Promise<{ text: string }> {
  const { uuid, clientId } = nodeNamed(api, name);
  const macAddress = api.status().nodes.find((node) => node.name === name)?.mac;
  if (macAddress === undefined)
    throw new FarmError(
      'page.refused',
      `the MAC address of ${name} is not known before its first DHCP request`,
      'switch the PC on, so that the server learns its address',
    );
  const ids = [
    ...(uuid === undefined ? [] : [`--uuid=${uuid}`]),
    ...(clientId === undefined ? [] : [`--client-id=${clientId.toString('hex')}`]),
  ];
  return combinedOutput(await api.commands.run('dhcp', 'why', ...ids, macAddress));
}

async function requireLabMachine({ api, name }: Call): Promise<LabMachine> {
  const machine = (await labMachines(api.live.directory)).get(nodeNamed(api, name).name);
  if (machine === undefined)
    throw new FarmError(
      'page.refused',
      `${name} is not a lab machine`,
      "only lab machines have a console here; look at the PC's own screen",
    );
  return machine;
}

export async function power(
  { nodes: wanted, order: powerAction, ifIdle = false }: z.infer<typeof powerRequest>,
  { api }: Call,
): Promise<PowerResults> {
  const names = namesOf(api, wanted);
  if (ifIdle && powerAction !== 'shutdown' && powerAction !== 'restart')
    throw new FarmError('page.invalid', 'ifIdle works only with the orders shutdown and restart', 'leave it out');
  const results: PowerResults = [];
  if (powerAction === 'on' || powerAction === 'off' || powerAction === 'cycle') {
    for (const machine of (await labMachines(api.live.directory)).values())
      if (names.includes(machine.name)) results.push(await labPower(machine, powerAction));
  }
  const others = names.filter((name) => !results.some(({ node }) => node === name));
  if (others.length === 0) return results;
  const { out } = await api.commands.run(
    'power',
    '--json',
    ...(ifIdle ? ['--if-idle'] : []),
    ...(powerAction === 'shutdown' ? ['--soft', 'off'] : [powerAction]),
    ...others,
  );
  return [...results, ...readJson(out, (value) => powerResultsSchema.parse(value))];
}

async function labPower(machine: LabMachine, powerAction: 'on' | 'off' | 'cycle'): Promise<PowerResults[number]> {
  const action = powerAction !== 'cycle' ? powerAction : machine.state === 'running' ? 'reset' : 'on';
  const told = { kind: 'told', detail: action } as const;
  return { node: machine.name, by: 'lab', outcome: await machine.power(action).then(() => told, failedOutcome) };
}
