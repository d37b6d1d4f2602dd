// Parses a node's initial settings from /etc/openmosix/openmosix.config. See src/agent/openmosix.md 1.7.
import { FarmError } from '../../base/errors.ts';
import { noFlags } from '../../cluster/entry.ts';
import { hoursPattern, maxAwayMinutes } from '../../cluster/formats/openmosix-config.ts';
import { maxNodeId } from '../../cluster/map/map-entry.ts';
import { maxMfsCacheSeconds } from '../mfs/mount-options.ts';
import type { Configured } from './persistent-state.ts';

const adoptModes = ['off', 'users', 'all'] as const;
/** The processes that the balancer may adopt: none, those in user sessions, or also those started by services. */
export type AdoptMode = (typeof adoptModes)[number];

/** When to evict guests for a user at the machine. */
export interface UserPriorityRule {
  /** Active hours, in minutes after midnight; undefined means always. */
  readonly hours: { readonly from: number; readonly to: number } | undefined;
  /** Milliseconds without input after which the user counts as away. */
  readonly awayAfter: number;
}
const defaultAwayMinutes = 5;

export interface NodeConfig {
  /** MYOMID: the id that this machine has in the map. */
  readonly id: number | undefined;
  /** The settings MIGRATE, BLOCK, MFS, NODESPEED and MOSGATES. */
  readonly configured: Configured;
  /** MFSCACHE, in seconds (a farm extension). */
  readonly mfsCache: number;
  /** HOMELOST: what to do with checkpointed jobs whose home node is lost. */
  readonly homeLost: 'kill' | 'restart';
  /** The ADOPT setting. */
  readonly adopt: AdoptMode;
  /** PEOPLEFIRST and AWAYAFTER; undefined disables eviction. */
  readonly peopleFirst: UserPriorityRule | undefined;
}

/** Reads the settings. Throws `FarmError` `config.invalid`. */
export function readNodeConfig(config: ReadonlyMap<string, string>): NodeConfig {
  const equals = (name: string, word: string) => config.get(name)?.toLowerCase() === word;
  const speed = number(config, 'NODESPEED', 0xffffffff);
  const gateways = number(config, 'MOSGATES', 2) ?? 0;
  const flags = {
    ...noFlags,
    stay: equals('MIGRATE', 'no'),
    block: equals('BLOCK', 'yes'),
    nomfs: equals('MFS', 'no'),
  };
  return {
    id: number(config, 'MYOMID', maxNodeId),
    mfsCache: number(config, 'MFSCACHE', maxMfsCacheSeconds) ?? 0,
    homeLost: equals('HOMELOST', 'restart') ? 'restart' : 'kill',
    adopt: parseAdoptMode(config.get('ADOPT') ?? ''),
    peopleFirst: peopleFirst(config),
    configured: { flags, gateways, speed: speed === undefined ? undefined : { value: speed, hardware: '', set: true } },
  };
}

function parseAdoptMode(text: string): AdoptMode {
  const found = text === '' ? 'off' : adoptModes.find((word) => word === text.toLowerCase());
  if (found !== undefined) return found;
  throw new FarmError('config.invalid', `openmosix.config: ADOPT is "${text}"`, 'give users, all or off');
}

function peopleFirst(config: ReadonlyMap<string, string>): UserPriorityRule | undefined {
  const text = config.get('PEOPLEFIRST')?.toLowerCase() ?? '';
  const awayAfter = (number(config, 'AWAYAFTER', maxAwayMinutes) ?? defaultAwayMinutes) * 60_000;
  if (text === '' || text === 'no') return undefined;
  if (text === 'yes') return { hours: undefined, awayAfter };
  const match = hoursPattern.exec(text);
  if (match === null)
    throw new FarmError(
      'config.invalid',
      `openmosix.config: PEOPLEFIRST is "${text}"`,
      'give yes, no, or hours such as 07:30-16:00',
    );
  const minutes = (at: number): number => Number(match[at]) * 60 + Number(match[at + 1]);
  return { hours: { from: minutes(1), to: minutes(3) }, awayAfter };
}

function number(config: ReadonlyMap<string, string>, name: string, max: number): number | undefined {
  const text = config.get(name);
  if (text === undefined || text === '') return undefined;
  if (/^\d{1,10}$/.test(text) && Number(text) <= max) return Number(text);
  throw new FarmError('config.invalid', `openmosix.config: ${name} is "${text}"`, `give a whole number up to ${max}`);
}
