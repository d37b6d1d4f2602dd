// Extracts boot stage times from the server log, using the first matching line for each node and stage.
import { FarmError } from '../../src/base/errors.ts';
import type { MachineStage } from '../../src/lab/stages.ts';
import type { BenchNode } from './sides.ts';

type StageName = 'dhcp' | 'ack' | 'script' | 'kernel' | 'initramfs' | 'address' | 'root' | 'agent' | 'up' | 'jobs';

/** All stages, in order. `shown` is the name of the stage in the progress display of a lab. */
export const stages: readonly {
  readonly name: StageName;
  readonly title: string;
  readonly shown: MachineStage['stage'];
}[] = [
  { name: 'dhcp', title: 'first DHCP offer', shown: 'DHCP' },
  { name: 'ack', title: 'DHCP ACK', shown: 'DHCP' },
  { name: 'script', title: 'boot script fetched', shown: 'loader' },
  { name: 'kernel', title: 'kernel fetched', shown: 'kernel' },
  { name: 'initramfs', title: 'initramfs fetched', shown: 'kernel' },
  { name: 'address', title: 'initramfs has its address', shown: 'kernel' },
  { name: 'root', title: 'root mounted', shown: 'root' },
  { name: 'agent', title: 'agent reports', shown: 'agent' },
  { name: 'up', title: 'up', shown: 'up' },
  { name: 'jobs', title: 'takes jobs', shown: 'up' },
];

/** The stages that a node reports itself, by the names in its reports. */
const reported: Readonly<Record<string, StageName>> = { initramfs: 'address', root: 'root', agent: 'agent', up: 'up' };

export interface NodeBoot {
  /** When the node first reached each stage, in milliseconds since the epoch. */
  readonly at: Partial<Record<StageName, number>>;
  /** What the log says about each stage. */
  readonly details: Partial<Record<StageName, string>>;
}

export interface BootProgress {
  readonly node: BenchNode;
  readonly boot: NodeBoot;
}

export interface BootLog {
  readonly boots: readonly BootProgress[];
  /** Parses a log line, skipping those of other programs. Throws `bench.failed` if a node reports a boot failure. */
  take(line: string): void;
  readonly isComplete: boolean;
}

/** Boot-related fields of a log event. */
interface LogEntry {
  readonly event: string;
  readonly time: string;
  readonly node?: string;
  readonly mac?: string;
  readonly client?: string;
  readonly stage?: string;
  readonly detail?: string;
  readonly path?: string;
  readonly file?: string;
  readonly status?: number;
  readonly aborted?: boolean;
}

/** Tracks the boot of `nodes`. */
export function openBoot(nodes: readonly BenchNode[]): BootLog {
  const boots = nodes.map((node): BootProgress => ({ node, boot: { at: {}, details: {} } }));
  return {
    boots,
    take(line) {
      const entry = parse(line);
      if (entry === undefined) return;
      const who = entry.node ?? entry.mac ?? entry.client;
      const found = boots.find(({ node }) => [node.name, node.mac, node.address].some((each) => each === who));
      if (found === undefined) return;
      if (entry.stage === 'failed')
        throw new FarmError('bench.failed', `${found.node.name} cannot boot: ${entry.detail}`);
      const stage = stageOf(entry);
      const { at, details } = found.boot;
      if (stage === undefined || at[stage] !== undefined) return;
      at[stage] = Date.parse(entry.time);
      if (entry.detail !== undefined) details[stage] = entry.detail;
      // A late-starting agent may not report until the node is already up.
      if (stage === 'up') at.agent ??= at[stage];
    },
    get isComplete() {
      return boots.every(({ boot }) => boot.at.up !== undefined && boot.at.jobs !== undefined);
    },
  };
}

function parse(line: string): LogEntry | undefined {
  try {
    return line.startsWith('{') ? JSON.parse(line) : undefined;
  } catch {
    return undefined; // not from one of our servers
  }
}

function stageOf({ event, path, file, status, aborted, stage }: LogEntry): StageName | undefined {
  switch (event) {
    case 'dhcp.offer':
      return 'dhcp';
    case 'dhcp.ack':
      return 'ack';
    case 'http.done':
    case 'tftp.done': {
      if (aborted === true || (status ?? 200) !== 200) return undefined;
      const name = (path ?? file ?? '').replace(/.*\//, '').replace(/^initramfs[.-].*/, 'initramfs');
      if (name === 'kernel' || name === 'initramfs') return name;
      return name.endsWith('.ipxe') ? 'script' : undefined;
    }
    case 'node.takes-jobs':
      return 'jobs';
    case 'node.stage':
      return reported[stage ?? ''];
    default:
      return undefined;
  }
}
