// The operations on machines: what is known of one, letting a stranger in, and orders to several at once.
import * as z from 'zod';
import { parseMac } from '../../base/addresses.ts';
import { FarmError } from '../../base/errors.ts';
import { readJson } from '../../base/fields.ts';
import { bootActions } from '../../farm/config/actions.ts';
import { everyNode } from '../../farm/config/doubts.ts';
import { nameShape } from '../../farm/config/farm.ts';
import { findImage } from '../../farm/images/stored-images.ts';
import { failedBy } from '../../power/order.ts';
import type { Printed } from '../commands.ts';
import { consoleText, type LabMachine, labMachines, typeLine } from '../lab-machines.ts';
import { historyShape, textShape } from '../shapes.ts';
import { type Api, type Call, nodeNamed, nothing, type Operation, order, reading } from './operation.ts';

const nodes = z.array(z.string()).min(1);
const mac = z.string().refine((text) => parseMac(text) !== undefined && !text.startsWith('-'), 'expected a MAC address');
const newNode = z.strictObject({ mac, name: z.string().regex(nameShape, 'expected a host name: letters, digits and inner hyphens').optional() });
const powerQuestion = z.strictObject({ nodes, order: z.enum(['on', 'off', 'cycle', 'shutdown', 'restart']) });
const outcome = z.object({
  kind: z.enum(['state', 'told', 'failed']),
  detail: z.string().optional(),
  reason: z.string().optional(),
  remedy: z.string().optional(),
});
const powerResults = z.array(z.object({ node: z.string(), by: z.string(), outcome }));
const bootQuestion = z.strictObject({ nodes, action: z.enum(bootActions), once: z.boolean().optional() });
const line = z.strictObject({ line: z.string().max(1000) });

export const machineOperations: readonly Operation[] = [
  order({ path: '/nodes', summary: 'Lets a machine in: `farm add-node`', question: newNode, answer: textShape.extend({ name: z.string() }) }, letIn),
  reading({ path: '/nodes/{name}/history', summary: 'The last hour of a machine', answer: historyShape }, ({ api, name }) =>
    api.lastHour.ofMachine(nodeNamed(api, name).name),
  ),
  reading({ path: '/nodes/{name}/log', summary: "The newest lines of the server's log about a machine", answer: textShape }, ({ api, name }) => ({
    text: api.recentLog.about(nodeNamed(api, name)),
  })),
  reading({ path: '/nodes/{name}/dhcp', summary: 'What the server answers a machine, and why: `farm dhcp why`', answer: textShape }, dhcpWhy),
  reading({ path: '/nodes/{name}/files', summary: 'The files that differ from the image: `farm private diff`', answer: textShape }, ({ api, name }) =>
    api.commands.run('private', 'diff', nodeNamed(api, name).name).then(said),
  ),
  reading({ path: '/nodes/{name}/console', summary: 'The end of the console of a machine in a lab', answer: textShape }, async (call) => ({
    text: consoleText(await inLab(call)),
  })),
  order(
    { path: '/nodes/{name}/console', summary: 'Types a line at the console of a machine in a lab', question: line, isSecret: true, answer: nothing },
    async (typed, call) => {
      await typeLine(await inLab(call), typed.line);
      return {};
    },
  ),
  order({ path: '/power', summary: 'Switches machines: `farm power`, in a lab `farm lab power`', question: powerQuestion, answer: powerResults }, power),
  order({ path: '/boot', summary: 'Says what machines do when they boot: `farm boot`', question: bootQuestion, answer: textShape }, (wanted, { api }) =>
    api.commands.run('boot', ...(wanted.once === true ? ['--once'] : []), ...namesOf(api, wanted.nodes), wanted.action).then(said),
  ),
  order(
    {
      path: '/image',
      summary: 'Gives machines an image from their next boot on: `farm node set`',
      question: z.strictObject({ nodes, image: z.string() }),
      answer: textShape,
    },
    (wanted, { api }) => api.commands.run('node', 'set', ...namesOf(api, wanted.nodes), `image=${findImage(api.live.directory, wanted.image).name}`).then(said),
  ),
];

function said({ out, complaint }: Printed): { text: string } {
  return { text: `${out}${complaint}` };
}

/** Returns the names as arguments of a command. Only names of nodes pass, so none can be taken for an option or a pattern. */
function namesOf(api: Api, names: readonly string[]): readonly string[] {
  if (names.includes(everyNode))
    throw new FarmError('page.invalid', `to commands, ${everyNode} means every node`, 'give a node of that name another one in farm.yaml');
  return [...new Set(names)].map((name) => nodeNamed(api, name).name);
}

async function letIn({ mac: card, name }: z.infer<typeof newNode>, { api }: Call): Promise<{ text: string; name: string }> {
  const printed = await api.commands.run('add-node', ...(name === undefined ? [] : [`--name=${name}`]), card);
  await api.live.readNow();
  return { ...said(printed), name: printed.out.split(' ', 1)[0] ?? '' };
}

async function dhcpWhy({ api, name }: Call): Promise<{ text: string }> {
  const { uuid, clientId } = nodeNamed(api, name);
  const card = api.status().nodes.find((node) => node.name === name)?.mac;
  if (card === undefined) throw new FarmError('page.refused', `the MAC address of ${name} is not known before it has asked`, 'switch it on');
  const ids = [...(uuid === undefined ? [] : [`--uuid=${uuid}`]), ...(clientId === undefined ? [] : [`--client-id=${clientId.toString('hex')}`])];
  return said(await api.commands.run('dhcp', 'why', ...ids, card));
}

async function inLab({ api, name }: Call): Promise<LabMachine> {
  const machine = (await labMachines(api.live.directory)).get(nodeNamed(api, name).name);
  if (machine === undefined) throw new FarmError('page.refused', `${name} is no machine of a lab`, 'the console of a real PC is its own screen');
  return machine;
}

type PowerResults = z.infer<typeof powerResults>;

async function power({ nodes: wanted, order: word }: z.infer<typeof powerQuestion>, { api }: Call): Promise<PowerResults> {
  const names = namesOf(api, wanted);
  const results: PowerResults = [];
  if (word === 'on' || word === 'off' || word === 'cycle') {
    for (const machine of (await labMachines(api.live.directory)).values()) if (names.includes(machine.name)) results.push(await labPower(machine, word));
  }
  const others = names.filter((name) => !results.some(({ node }) => node === name));
  if (others.length === 0) return results;
  const { out } = await api.commands.run('power', '--json', ...(word === 'shutdown' ? ['--soft', 'off'] : [word]), ...others);
  return [...results, ...readJson(out, (value) => powerResults.parse(value))];
}

async function labPower(machine: LabMachine, word: 'on' | 'off' | 'cycle'): Promise<PowerResults[number]> {
  const action = word !== 'cycle' ? word : machine.state === 'running' ? 'reset' : 'on';
  const told = { kind: 'told', detail: action } as const;
  return { node: machine.name, by: 'lab', outcome: await machine.power(action).then(() => told, failedBy) };
}
