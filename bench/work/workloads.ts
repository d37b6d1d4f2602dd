// Reads a directory of workloads. Each is a script NAME.sh. In an empty directory, `NAME.sh prepare` makes its input,
// and `NAME.sh` does the work and prints the result. A line `# packages: ...` names its Debian packages. If it has a
// line `# by hand: TOOL`, then `NAME.sh by-hand` spreads the same work over the nodes n1 to n4 by ssh. If the
// tool is mosrun with its options, that starts the unchanged work instead. A line `# long: N` is the factor by which
// the script must enlarge its work for workers of half a minute; it gets the factor as $TIMES, which is otherwise 1.
import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';

export interface Workload {
  readonly name: string;
  readonly script: string;
  readonly packages: readonly string[];
  /** The tool that spreads it by hand. */
  readonly tool: string | undefined;
  readonly times: number;
}

export function readWorkloads(directory: string, isLong: boolean): readonly Workload[] {
  const files = readdirSync(directory).filter((file) => file.endsWith('.sh'));
  return files.sort().map((file) => {
    const script = readFileSync(join(directory, file), 'utf8');
    return {
      name: basename(file, '.sh'),
      script,
      packages: /^# packages: (.+)$/m.exec(script)?.[1]?.split(' ') ?? [],
      tool: /^# by hand: (.+)$/m.exec(script)?.[1],
      times: isLong ? Number(/^# long: (\d+)$/m.exec(script)?.[1] ?? 1) : 1,
    };
  });
}

export function selectWorkloads(all: readonly Workload[], names: readonly string[] | undefined): readonly Workload[] {
  if (names === undefined) return all;
  return names.map((name) => {
    const found = all.find((workload) => workload.name === name);
    if (found !== undefined) return found;
    throw new Error(`there is no workload "${name}"; choose among ${all.map((each) => each.name).join(', ')}`);
  });
}
