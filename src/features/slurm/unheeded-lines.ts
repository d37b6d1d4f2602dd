// Finds the administrator's lines that Slurm refuses or ignores. Its own messages name no line of her files. Pure.
import type { ConfLine, Setting } from './conf-lines.ts';
import { savedPath } from './slurm-conf.ts';

/** The keys that say what a line is about. Slurm's messages have these words, and their values, for many reasons. */
const subjectKeys = /^(nodename|nodes|nodeset|downnodes|partitionname|state|default|reason)$/i;

/** The keys with a file that slurmctld writes. */
const writtenFileKeys = ['SlurmctldLogFile', 'SlurmSchedLogFile', 'JobCompLoc'];

/** The keys of a partition that Slurm ignores without an accounting database, and without a word. */
const accountingKeys = ['QOS', 'AllowQos', 'DenyQos', 'AllowAccounts', 'DenyAccounts'];

export interface Blame {
  readonly line: ConfLine;
  /** Slurm's words. */
  readonly reason: string;
  /** False if the message names only the line's node or partition, and none of its settings. */
  readonly isCertain: boolean;
}

/** Returns true for a line of Slurm's log that may say that a setting has no effect. */
export function isErrorLine(logLine: string): boolean {
  return /\b(error|fatal):|DefaultTime exceeds/.test(logLine);
}

/** Drops the program, the level and the function from a line of Slurm's log. */
export function reasonOf(logLine: string): string {
  return logLine.replace(/^(\[.*?\] |slurmctld: |scontrol: |error: |fatal: |\w*_\w+: )+/, '');
}

/** Returns the line of which `logLine` has the most keys and values; of equal ones the last, which repeats the other. */
export function blame(lines: readonly ConfLine[], logLine: string): Blame | undefined {
  const reason = reasonOf(logLine);
  const words = new Set(reason.toLowerCase().match(/[\w/.-]*\w/g));
  const mentioned = (settings: readonly Setting[]): readonly string[] =>
    settings
      .flat()
      .flatMap((text) => `${text}`.toLowerCase().split(','))
      .filter((word) => words.has(word) && /[a-z]/.test(word));
  const scored = lines.map((line) => {
    const all = [...line.settings];
    // A shorter word, such as `no`, may be in any message.
    const ofSettings = mentioned(all.filter(([key]) => !subjectKeys.test(key))).filter(
      ({ length }) => length > 2,
    ).length;
    return { line, ofSettings, score: ofSettings + mentioned(all).length };
  });
  const best = scored.sort((one, other) => one.score - other.score).at(-1);
  return best === undefined || best.score === 0
    ? undefined
    : { line: best.line, reason, isCertain: best.ofSettings > 0 };
}

/** Returns a message for each line that has no effect. `errorLines` are slurmctld's, from when it read the lines. */
export function unheededLines(lines: readonly ConfLine[], errorLines: readonly string[]): readonly string[] {
  const ofSlurm = errorLines.flatMap((each) => blame(lines, each) ?? []).filter(({ isCertain }) => isCertain);
  const first = new Map(ofSlurm.toReversed().map(({ line, reason }) => [line, `slurmctld says: ${reason}`]));
  const canSleep = errorLines.every((each) => !each.includes('NULL SuspendProgram'));
  const hasDatabase = lines.some(({ settings }) => settings.get('AccountingStorageType')?.endsWith('slurmdbd'));
  return lines.flatMap((line) => {
    const problem =
      lostFile(line) ??
      (canSleep ? undefined : sleepless(line)) ??
      (hasDatabase ? undefined : unaccounted(line)) ??
      first.get(line);
    return problem === undefined ? [] : `batch/conf/${line.place}: ${problem}`;
  });
}

/** All of slurmctld's root but one directory is in memory, and is visible only to itself. */
function lostFile({ settings }: ConfLine): string | undefined {
  const path = writtenFileKeys.map((key) => settings.get(key)).find((value) => value?.startsWith('/'));
  if (path === undefined || path.startsWith(`${savedPath}/`) || path === '/dev/null') return undefined;
  return `${path} is lost when slurmctld ends; only ${savedPath}/ is kept, as state/batch/slurmctld/ of the farm`;
}

function sleepless({ settings }: ConfLine): string | undefined {
  return settings.hasAny('SuspendTime') ? 'nodes sleep only with `sleep_after` in farm.yaml' : undefined;
}

function unaccounted({ settings }: ConfLine): string | undefined {
  const key = accountingKeys.find((each) => (settings.get(each)?.toUpperCase() ?? 'ALL') !== 'ALL');
  return key && `${key} needs an accounting database; see: farm docs jobs/slurm`;
}
