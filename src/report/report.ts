// Puts the text of `farm report` together; docs/reference/commands/report.md lists what it may contain.
//
// The text is meant for a public bug report, so nothing gets into it unless a list allows it: config-text.ts has the
// keys of farm.yaml, event-fields.ts the log's fields, dhcp-options.ts a ROM's options, node-facts.ts a node's
// hardware, and text-filter.ts the words of free text.
import { setMaxListeners } from 'node:events';
import { parseIpv4 } from '../base/addresses.ts';
import { errorMessage } from '../base/errors.ts';
import { type Farm, macsOf, type Node } from '../config/farm.ts';
import type { NodeStatus } from '../nodes/machines/status-response.ts';
import type { BootEvent } from './boot-events.ts';
import type { Output } from './bounded-run.ts';
import { configText, isRecord } from './config-text.ts';
import { doctorFindings } from './findings.ts';
import { knownNames } from './known-names.ts';
import { eventLines, statusLines, timeText } from './machine-text.ts';
import { askNodes, nodeFacts } from './node-facts.ts';
import { readSources, type Sources } from './sources.ts';
import { removed, TextFilter } from './text-filter.ts';
import { imageVersions, serverVersions } from './versions.ts';

/** The stages at which a node may answer ssh. Without a server, a node that runs from RAM counts as `silent`. */
const runningStages: readonly NodeStatus['stage'][] = ['root', 'agent', 'up', 'silent'];
const maxListedStrangers = 200;

export interface ReportRequest {
  readonly directory: string;
  /** Undefined for all nodes. */
  readonly select: ((farm: Farm) => readonly Node[]) | undefined;
  /** The time that doctor and the nodes get, together. */
  readonly timeoutMs: number;
  /** The path and the version of the farm command. */
  readonly command: string;
  readonly version: string;
  /** The words that free text may have, which scripts/report-words.ts has collected. */
  readonly words: readonly string[];
}

export interface Report {
  readonly text: string;
  /** The parts that could not be had, each with the reason. They are in the text too. */
  readonly missing: readonly string[];
}

interface Section {
  readonly title: string;
  readonly lines: readonly string[];
  readonly missing?: string | undefined;
}

/** Throws only if `select` does. */
export async function makeReport(request: ReportRequest): Promise<Report> {
  const { directory, select, timeoutMs, command, version } = request;
  const sources = await readSources(directory);
  const { farm, status, images } = sources;
  const filter = new TextFilter(knownNames(sources.names, new Set(request.words)), directory);
  const events = eventsByOwner(sources);
  const chosen = farm && select && new Set(select(farm).map(({ name }) => name));
  const nodes = status.nodes.filter(({ name }) => chosen?.has(name) ?? true);

  const deadline = AbortSignal.timeout(timeoutMs);
  setMaxListeners(0, deadline);
  const [findings, answers] = await Promise.all([
    doctorFindings(command, directory, deadline, filter),
    askRunningNodes(directory, nodes, deadline),
  ]);

  const sections: readonly Section[] = [
    {
      title: 'Versions',
      lines: [...serverVersions(version, filter), ...(images ? imageVersions(images, filter) : [])],
    },
    'lines' in findings
      ? { title: 'Doctor', lines: findings.lines }
      : { title: 'Doctor', lines: [], missing: `doctor's findings: ${findings.missing}` },
    {
      title: 'farm.yaml',
      lines: configText(chosen ? withNodes(sources.config, [...chosen]) : sources.config, filter)
        .trimEnd()
        .split('\n'),
    },
    { title: "The server's warnings", lines: eventLines(events.ofServer, filter) },
    ...nodes.map((node) => nodeSection(node, events.ofNodes.get(node.name) ?? [], answers.get(node.name), filter)),
    { title: 'Machines that are no node', lines: strangerLines(sources, events.ofStrangers, filter) },
  ];
  const missing = [
    ...sources.failures.flatMap(({ part, why }) => why.split('\n').map((line) => `${part}: ${filter.text(line)}`)),
    ...(farm === undefined && select !== undefined ? ['the choice of nodes: it needs a valid farm.yaml'] : []),
    ...sections.flatMap((section) => section.missing ?? []),
  ];
  const heading = `farm report of ${timeText(Date.now())}. Times are in UTC, and ${removed} stands for removed words.\n`;
  const all = [{ title: 'Missing from this report', lines: missing }, ...sections];
  return { text: [heading, ...all.map(sectionText)].join('\n'), missing };
}

function sectionText({ title, lines, missing }: Section): string {
  const body = missing === undefined ? lines : [...lines, `missing: ${missing}`];
  return `== ${title} ==\n${body.length === 0 ? 'none' : body.join('\n')}\n`;
}

function withNodes(config: Sources['config'], names: readonly string[]): Sources['config'] {
  const { nodes } = config;
  if (!isRecord(nodes)) return config;
  const wanted = new Set(names.map((name) => name.toLowerCase()));
  const chosen = Object.entries(nodes).filter(([name]) => wanted.has(name.toLowerCase()));
  return { ...config, nodes: Object.fromEntries(chosen) };
}

async function askRunningNodes(
  directory: string,
  nodes: readonly NodeStatus[],
  deadline: AbortSignal,
): Promise<ReadonlyMap<string, Output>> {
  const running = nodes
    .filter(({ stage }) => runningStages.includes(stage))
    // Nodes that may hang come last, so that they use up nobody's time.
    .sort((a, b) => Number(b.stage === 'up') - Number(a.stage === 'up'))
    .flatMap(({ name, address: text }) => {
      const address = parseIpv4(text);
      return address === undefined ? [] : [{ name, address }];
    });
  if (running.length === 0) return new Map();
  try {
    return await askNodes(directory, running, deadline);
  } catch (error) {
    const output = { stdout: '', stderr: errorMessage(error), failure: 'ssh could not be started' };
    return new Map(running.map(({ name }) => [name, output]));
  }
}

/** The MAC address decides, since a machine may have been added or renamed after an event. */
function eventsByOwner({ farm, status, events }: Sources) {
  const nodeByMac = new Map<string | undefined, string>([
    ...status.nodes.flatMap(({ mac, name }) => (mac === undefined ? [] : [[mac, name] as const])),
    ...(farm?.nodes ?? []).flatMap((node) => macsOf(node).map((mac) => [mac, node.name] as const)),
  ]);
  const names = new Set<string | undefined>(status.nodes.map(({ name }) => name));
  const ofNodes = new Map<string, BootEvent[]>();
  const ofStrangers = new Map<string, BootEvent[]>();
  const ofServer: BootEvent[] = [];
  const add = (lists: Map<string, BootEvent[]>, key: string, event: BootEvent) =>
    lists.getOrInsert(key, []).push(event);
  for (const event of events) {
    const node = nodeByMac.get(event.mac) ?? (names.has(event.node) ? event.node : undefined);
    const stranger = event.mac ?? event.address ?? event.node;
    if (node !== undefined) add(ofNodes, node, event);
    else if (stranger !== undefined) add(ofStrangers, stranger, event);
    else ofServer.push(event);
  }
  return { ofNodes, ofStrangers, ofServer };
}

function nodeSection(
  status: NodeStatus,
  events: readonly BootEvent[],
  answer: Output | undefined,
  filter: TextFilter,
): Section {
  const alias = filter.text(status.name);
  const facts =
    answer === undefined
      ? { lines: ['hardware: not asked for, because the node is not running'] }
      : nodeFacts(answer, filter);
  return {
    title: `Node ${alias}`,
    lines: [
      ...statusLines(status, filter),
      ...(events.length === 0 ? ['the server has recorded no boot events'] : eventLines(events, filter)),
      ...facts.lines,
    ],
    missing: 'missing' in facts ? `${alias}'s ${facts.missing}` : undefined,
  };
}

/** Machines with boot events come first. Of the others, such as phones, the server knows only that it saw them. */
function strangerLines(
  { status }: Sources,
  events: ReadonlyMap<string, readonly BootEvent[]>,
  filter: TextFilter,
): readonly string[] {
  const others = status.unknown.filter(({ mac }) => !events.has(mac));
  return [
    ...[...events].flatMap(([machine, list]) => [
      `${filter.text(machine)}:`,
      ...eventLines(list, filter).map((line) => `  ${line}`),
    ]),
    ...others
      .slice(0, maxListedStrangers)
      .map(({ mac, detail = '', lastSeen }) => `${filter.text(`${mac}: ${detail}`)}, last seen ${timeText(lastSeen)}`),
    ...(others.length > maxListedStrangers ? [`and ${others.length - maxListedStrangers} more`] : []),
  ];
}
