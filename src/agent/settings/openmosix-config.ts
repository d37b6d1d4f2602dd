// Reads a node's settings from /etc/openmosix/openmosix.config; they hold until somebody changes them.
// docs/reference/openmosix.md 1.7.
import { FarmError } from '../../base/errors.ts';
import { noFlags } from '../../cluster/entry.ts';
import { awayMinutesMax, hoursForm } from '../../cluster/formats/openmosix-config.ts';
import { nodeIdMax } from '../../cluster/map/map.ts';
import { mfsCacheSecondsMax } from '../mfs/mount-options.ts';
import type { Configured } from './kept-state.ts';

const adoptings = ['off', 'users', 'all'] as const;
/** The plain processes that the balancer may adopt: none, those of people's sessions, or also those that services start. */
export type Adopting = (typeof adoptings)[number];

/** The rule by which guests leave when somebody sits down. */
export interface PeopleFirst {
  /** The time of day at which the rule holds, in minutes after midnight; undefined: always. */
  readonly hours: { readonly from: number; readonly to: number } | undefined;
  /** Time without a key or a move of the mouse after which the person counts as gone, in milliseconds. */
  readonly awayAfter: number;
}
const awayMinutesDefault = 5;

export interface NodeConfig {
  /** MYOMID: the id that this machine has in the map. */
  readonly id: number | undefined;
  /** The settings MIGRATE, BLOCK, MFS, NODESPEED and MOSGATES. */
  readonly configured: Configured;
  /** MFSCACHE, which openMosix did not have, in seconds. */
  readonly mfsCache: number;
  /** HOMELOST: what this node does with jobs whose home is lost and that have checkpoints. */
  readonly homeLost: 'kill' | 'restart';
  /** ADOPT. */
  readonly adopt: Adopting;
  /** PEOPLEFIRST and AWAYAFTER; undefined if guests stay when somebody sits down. */
  readonly peopleFirst: PeopleFirst | undefined;
}

/** Reads the settings. Throws `FarmError` `config.invalid`. */
export function readNodeConfig(config: ReadonlyMap<string, string>): NodeConfig {
  const says = (name: string, word: string) => config.get(name)?.toLowerCase() === word;
  const speed = number(config, 'NODESPEED', 0xffffffff);
  const gateways = number(config, 'MOSGATES', 2) ?? 0;
  const flags = { ...noFlags, stay: says('MIGRATE', 'no'), block: says('BLOCK', 'yes'), nomfs: says('MFS', 'no') };
  return {
    id: number(config, 'MYOMID', nodeIdMax),
    mfsCache: number(config, 'MFSCACHE', mfsCacheSecondsMax) ?? 0,
    homeLost: says('HOMELOST', 'restart') ? 'restart' : 'kill',
    adopt: adopting(config.get('ADOPT') ?? ''),
    peopleFirst: peopleFirst(config),
    configured: { flags, gateways, speed: speed === undefined ? undefined : { value: speed, hardware: '', set: true } },
  };
}

function adopting(text: string): Adopting {
  const found = text === '' ? 'off' : adoptings.find((word) => word === text.toLowerCase());
  if (found !== undefined) return found;
  throw new FarmError('config.invalid', `openmosix.config: ADOPT is "${text}"`, 'give users, all or off');
}

function peopleFirst(config: ReadonlyMap<string, string>): PeopleFirst | undefined {
  const text = config.get('PEOPLEFIRST')?.toLowerCase() ?? '';
  const awayAfter = (number(config, 'AWAYAFTER', awayMinutesMax) ?? awayMinutesDefault) * 60_000;
  if (text === '' || text === 'no') return undefined;
  if (text === 'yes') return { hours: undefined, awayAfter };
  const match = hoursForm.exec(text);
  if (match === null) throw new FarmError('config.invalid', `openmosix.config: PEOPLEFIRST is "${text}"`, 'give yes, no, or hours such as 07:30-16:00');
  const minutes = (at: number): number => Number(match[at]) * 60 + Number(match[at + 1]);
  return { hours: { from: minutes(1), to: minutes(3) }, awayAfter };
}

function number(config: ReadonlyMap<string, string>, name: string, most: number): number | undefined {
  const text = config.get(name);
  if (text === undefined || text === '') return undefined;
  if (/^\d{1,10}$/.test(text) && Number(text) <= most) return Number(text);
  throw new FarmError('config.invalid', `openmosix.config: ${name} is "${text}"`, `give a whole number up to ${most}`);
}
