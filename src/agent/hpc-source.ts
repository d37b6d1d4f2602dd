// Implements the reads and writes of /hpc on top of the running agent.

import { readFileSync, writeFileSync } from 'node:fs';
import { type Ipv4, ipv4Any } from '../base/addresses.ts';
import { FarmError, unlessError } from '../base/errors.ts';
import type { AdminFlags, Measures, NodeFacts } from '../cluster/entry.ts';
import { parseHosts } from '../cluster/map/hosts.ts';
import { parseMap } from '../cluster/map/map.ts';
import { type ClusterMap, expandMap } from '../cluster/map/nodes.ts';
import type { MemberState, MemberTable } from '../cluster/members.ts';
import type { HpcNode } from './hpc/info.ts';
import type { JobSource } from './hpc/job-files.ts';
import type { HpcSource } from './hpc/source.ts';
import { type MapFile, mapText } from './membership/cluster-files.ts';
import type { AgentState } from './settings/persistent-state.ts';

const statusOf: Readonly<Record<MemberState, HpcNode['status']>> = {
  alive: 'up',
  suspect: 'suspect',
  dead: 'down',
  left: 'left',
  unknown: 'unknown',
};

/** Shown for quiet nodes and nodes never seen. */
const unmeasured: Measures = {
  load: 0,
  utilization: 0,
  pressure: { cpu: 0, memory: 0, io: 0 },
  memory: { total: 0, free: 0, usable: 0, swapTotal: 0, swapFree: 0 },
  rates: { networkIn: 0, networkOut: 0, diskRead: 0, diskWrite: 0 },
};

export interface HpcSourceOptions {
  /** Host name of this machine. */
  readonly name: string;
  readonly map: () => MapFile;
  /** Returns undefined while this node is in no cluster. */
  readonly table: () => MemberTable | undefined;
  /** Returns the nodes that the server trusts; undefined stands for all. */
  readonly trusted: () => ReadonlySet<number> | undefined;
  readonly facts: () => NodeFacts;
  readonly state: AgentState;
  readonly now: () => number;
  /** Stores a manually set map until the next boot. */
  readonly tablePath: string;
  /** Announces changed flags or speed to the cluster. */
  readonly announce: () => void;
  /**
   * Throws `FarmError` `map.self` if the map omits this machine, which would keep the agent from starting until reboot.
   */
  readonly assertContainsSelf: (map: ClusterMap) => void;
  /** Called after the map was set or cleared. */
  readonly reloadMap: () => void;
  readonly hardware: () => string;
  /** Returns undefined if migration is unavailable. */
  readonly jobs: () => MigrationSource | undefined;
}

/** The part provided by the migration service. */
export interface MigrationSource extends JobSource {
  readonly bring: () => void;
  readonly abroad: () => number;
}

export function hpcSource(options: HpcSourceOptions): HpcSource {
  const { state } = options;
  const nameOf = (address: Ipv4) => options.map().names.get(address) ?? address;

  const self = (): HpcNode => {
    const table = options.table();
    const address = table === undefined ? '127.0.0.1' : (options.map().map.addresses.get(table.self) ?? '127.0.0.1');
    const age = table === undefined ? 0 : Math.max(0, options.now() - table.beatAt);
    return node(table?.self ?? 0, options.name, address, 'up', options.facts(), age);
  };
  const setFlag = (flag: keyof AdminFlags, on: boolean): void => {
    const flags = { ...state.get().flags, [flag]: on };
    // `expel` implies `block` (mosctl(1)), and unblocking cancels `expel`.
    if (flag === 'expel' && on) flags.block = true;
    if (flag === 'block' && !on) flags.expel = false;
    state.set({ flags });
    options.announce();
  };
  const migration = (what: string): MigrationSource => {
    const jobs = options.jobs();
    if (jobs !== undefined) return jobs;
    throw new FarmError(
      'migration.absent',
      `this node does not migrate processes, so there are no ${what}`,
      'journalctl -u farm-agent shows what is missing',
    );
  };
  return {
    self,
    nodes() {
      const table = options.table();
      if (table === undefined) return [];
      const others = [...table.members.values()].map((member) => {
        const address = options.map().map.addresses.get(member.id) ?? ipv4Any;
        const age = member.facts === undefined ? Number.POSITIVE_INFINITY : Math.max(0, options.now() - member.madeAt);
        const other = node(member.id, nameOf(address), address, statusOf[member.state], member.facts, age);
        return options.trusted()?.has(member.id) === false ? { ...other, untrusted: true } : other;
      });
      return [self(), ...others].sort((a, b) => a.id - b.id);
    },
    gateways: () => state.get().gateways,
    setFlag,
    setSpeed(speed) {
      if (!Number.isInteger(speed) || speed < 1 || speed > 0xffffffff)
        throw new FarmError('speed.invalid', `${speed} is not a speed`, 'give an integer; 10000 is the standard CPU');
      state.set({ speed: { value: speed, hardware: options.hardware(), set: true } });
      options.announce();
    },
    setGateways(count) {
      if (![0, 1, 2].includes(count))
        throw new FarmError('gateways.invalid', `${count} is not a number of gateways`, 'give 0, 1 or 2');
      state.set({ gateways: count });
    },
    map: () => mapText(options.map().entries),
    setMap(text) {
      const map = expandMap(parseMap(text, 'the table').entries, parseHosts(readHosts()), 'the table');
      if (map.addresses.size > 0) options.assertContainsSelf(map);
      writeFileSync(options.tablePath, text);
      options.reloadMap();
    },
    clearMap() {
      writeFileSync(options.tablePath, '# in no cluster\n');
      options.reloadMap();
    },
    expel() {
      migration('guests to send away');
      // `expel` clears when the last guest has left; `block` remains.
      setFlag(options.facts().guests > 0 ? 'expel' : 'block', true);
    },
    bring() {
      const jobs = migration('jobs to bring home');
      setFlag('lstay', true);
      jobs.bring();
    },
    abroad: () => options.jobs()?.abroad() ?? 0,
    jobs: () => options.jobs()?.jobs() ?? [],
    unlisted: (pid) => options.jobs()?.unlisted(pid),
    guests: () => options.jobs()?.guests() ?? [],
    send: (pid, place) => migration('jobs here').send(pid, place),
    lock: (pid, locked) => migration('jobs here').lock(pid, locked),
    sendGuest: (pid, place) => migration('guests here').sendGuest(pid, place),
  };
}

function node(
  id: number,
  name: string,
  address: string,
  status: HpcNode['status'],
  facts: NodeFacts | undefined,
  age: number,
): HpcNode {
  const { flags, guests, version, speed, cpus, measures } = facts ?? unknownFacts;
  return { id, name, address, status, speed, cpus, flags, guests, version, age, ...(measures ?? unmeasured) };
}

const unknownFacts: NodeFacts = {
  flags: { stay: false, lstay: false, block: false, quiet: false, nomfs: false, expel: false },
  guests: 0,
  version: '',
  speed: 0,
  cpus: 0,
  measures: undefined,
};

function readHosts(): string {
  return unlessError(['ENOENT'], () => readFileSync('/etc/hosts', 'utf8')) ?? '';
}
