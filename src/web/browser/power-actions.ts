// Decides which power commands can work on a machine now. Follows src/power/power.ts.
import type { Lab, Machine, RoomMaps, Use } from '../schemas.ts';
import { byText, stageLabel, statusClass } from './format.ts';

export type PowerAction = 'on' | 'off' | 'cycle' | 'shutdown' | 'restart';

export interface PowerPlan {
  readonly targets: readonly string[];
  /** The machines on which the command cannot work, by the reason. */
  readonly skipped: readonly { readonly nodes: readonly string[]; readonly text: string }[];
}

export function powerPlan(
  names: readonly string[],
  action: PowerAction,
  { machines, uses }: RoomMaps,
  lab: ReadonlyMap<string, Lab[string]>,
): PowerPlan {
  const reasonOf = (name: string): string | undefined => {
    const machine = machines.get(name);
    return machine && whyImpossible(action, machine, uses.get(name)?.power, lab.get(name));
  };
  return {
    targets: names.filter((name) => reasonOf(name) === undefined),
    skipped: [...byText(names, reasonOf)].map(([text, nodes]) => ({ text, nodes })),
  };
}

/** Returns a clause, or undefined if the command can work. `lab` is undefined for a real machine. */
export function whyImpossible(
  action: PowerAction,
  machine: Machine,
  method: Use['power'],
  lab: Lab[string] | undefined,
): string | undefined {
  const { stage } = machine;
  if (lab?.isRunning === false) return action === 'on' ? undefined : 'it is off';
  if (action === 'on') return lab === undefined ? whyNotWoken(machine, method) : 'it is on';
  if (action === 'off' || action === 'cycle')
    return method === 'wol' && lab === undefined ? 'Wake-on-LAN can only switch it on' : undefined;
  if (stage === 'agent' || stage === 'up') return undefined;
  // A controller also reaches a machine that runs from its own disk.
  if (action === 'shutdown' && method !== 'wol' && lab === undefined) return undefined;
  return stage === 'off' || stage === 'leaving' ? 'it is off' : `its agent does not report (${stageLabel(machine)})`;
}

function whyNotWoken(machine: Machine, method: Use['power']): string | undefined {
  // A silent, failed or stuck machine may have been switched off by hand.
  if (statusClass(machine) === 'up' || statusClass(machine) === 'booting') return 'it is on';
  return method === 'wol' && machine.mac === undefined ? 'its MAC address is not known' : undefined;
}
