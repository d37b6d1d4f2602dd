// mosctl: administers this node and queries others. See openMosix mosctl(1), src/agent/openmosix.md 3.2.
import { FarmError } from '../../base/errors.ts';
import { isPresumedUp, utilizability } from '../../cluster/status-bits.ts';
import { decayFactors } from '../balancing-rules/job.ts';
import { standardSpeed } from '../balancing-rules/load.ts';
import type { HpcNode } from '../hpc/info.ts';
import { allNodes, findNode, selfNode } from './hpc.ts';
import { exitNo, exitOk, type Tool, type ToolEnvironment, toolUsageError } from './tool.ts';

export const usage = `mosctl stay|nostay|lstay|nolstay|block|noblock|quiet|noquiet|mfs|nomfs
mosctl expel|bring
mosctl whois [ID|IP|NAME]
mosctl getload|getspeed|getutil|getmem|getfree|status|isup [ID|IP|NAME]
mosctl setspeed NUMBER
mosctl getyard|setyard YARD|gettune|getdecay|setdecay INTERVAL [SLOW FAST]`;

/** Decay step of a job's statistics. */
const decayIntervalSeconds = 1;

/** The time between two looks while `expel` and `bring` wait. */
const pollIntervalMs = 1000;

type Command = (operands: readonly string[], env: ToolEnvironment) => number | Promise<number>;

/** Commands that switch each flag on and off; `-stay` is an old spelling of `nostay`. */
const flagCommands = Object.fromEntries(
  ['stay', 'lstay', 'block', 'quiet'].flatMap((flag) => [
    [flag, flagCommand(flag, true)],
    [`no${flag}`, flagCommand(flag, false)],
    [`-${flag}`, flagCommand(flag, false)],
  ]),
);

const commands: Readonly<Record<string, Command>> = {
  ...flagCommands,
  mfs: flagCommand('nomfs', false),
  nomfs: flagCommand('nomfs', true),
  '-mfs': flagCommand('nomfs', true),
  expel: evacuationCommand('expel'),
  bring: evacuationCommand('bring'),
  whois,
  getload: queryCommand((node) => String(Math.round(node.load))),
  getspeed: queryCommand((node) => String(Math.round(node.speed))),
  getutil: queryCommand((node) => String(Math.round(utilizability(node)))),
  getmem: queryCommand(({ memory }) => `${memory.usable} of ${memory.total} bytes`),
  getfree: queryCommand(({ memory }) => `${memory.free} of ${memory.total} bytes`),
  status,
  isup,
  setspeed,
  getyard: (operands, { out }) => {
    assertNoOperands(operands);
    out(`${standardSpeed}\n`);
    return exitOk;
  },
  setyard: () => {
    throw new FarmError(
      'yard.fixed',
      `the yardstick cannot be changed: all nodes compare their speed with a standard CPU of ${standardSpeed}`,
      'to override the measured speed of this node, run: mosctl setspeed NUMBER',
    );
  },
  gettune: () => {
    throw new FarmError(
      'tune.measured',
      'there are no tuning values, because the agent measures what each migration costs',
      'see the measurements with: journalctl -u farm-agent --grep move.done',
    );
  },
  getdecay: (operands, { out }) => {
    assertNoOperands(operands);
    out(`${decayIntervalSeconds} ${decayFactors.slow} ${decayFactors.fast}\n`);
    return exitOk;
  },
  setdecay: () => {
    throw new FarmError(
      'decay.fixed',
      "job statistics decay at openMosix's fixed rates on all nodes",
      'choose the rate of one job with mosrun -s (slow), -f (fast) or -n (no decay)',
    );
  },
};

export const mosctl: Tool = (args, env) => {
  const [name = '', ...operands] = args;
  const command = Object.hasOwn(commands, name) ? commands[name] : undefined;
  if (command === undefined)
    throw toolUsageError(name === '' ? 'specify a command' : `"${name}" is not a command of mosctl`, usage);
  return command(operands, env);
};

function assertNoOperands(operands: readonly string[]): void {
  if (operands.length > 0) throw toolUsageError(`unexpected argument "${operands[0]}"`, usage);
}

function flagCommand(flag: string, on: boolean): Command {
  return (operands, { hpc }) => {
    assertNoOperands(operands);
    selfNode(hpc);
    hpc.write(`admin/${flag}`, on ? '1\n' : '0\n');
    return exitOk;
  };
}

/** Starts the action and waits until all jobs have migrated or the user interrupts. */
function evacuationCommand(action: 'expel' | 'bring'): Command {
  return async (operands, env) => {
    assertNoOperands(operands);
    const { hpc, out } = env;
    selfNode(hpc);
    hpc.write(`admin/${action}`, '1\n');
    for (;;) {
      const { guests, abroad } = selfNode(hpc);
      const left = action === 'bring' ? abroad : guests;
      if (left === 0) return exitOk;
      const what =
        action === 'bring'
          ? ['job is still on another node', 'jobs are still on other nodes']
          : ['guest is leaving', 'guests are leaving'];
      out(`${left} ${left === 1 ? what[0] : what[1]}\n`);
      if (await env.pause(pollIntervalMs)) return exitNo;
    }
  };
}

function selectNode(operands: readonly string[], { hpc }: ToolEnvironment): HpcNode {
  assertNoOperands(operands.slice(1));
  const [which] = operands;
  const self = selfNode(hpc);
  return which === undefined || which === '0' ? self : findNode(allNodes(hpc), which);
}

function queryCommand(text: (node: HpcNode) => string): Command {
  return (operands, env) => {
    const node = selectNode(operands, env);
    if (!isPresumedUp(node.status))
      throw new FarmError(
        'node.down',
        `node ${node.id} ${describeAbsence(node)}`,
        `a script can test for this first: mosctl isup ${node.id}`,
      );
    env.out(`${text(node)}\n`);
    return exitOk;
  };
}

function describeAbsence({ status }: HpcNode): string {
  if (status === 'left') return 'has left the cluster';
  return status === 'unknown' ? 'has not been heard from' : 'is down';
}

function whois(operands: readonly string[], env: ToolEnvironment): number {
  const { id, name, address } = selectNode(operands, env);
  env.out(
    `${operands.length === 0 ? 'This is ' : ''}openMosix #${id}${operands.length === 0 ? ',' : ' is'} ${name} at ${address}\n`,
  );
  return exitOk;
}

const flagLabels = {
  stay: 'stay',
  lstay: 'lstay',
  block: 'block',
  quiet: 'quiet',
  nomfs: 'nomfs',
  expel: 'expelling',
} as const;

function status(operands: readonly string[], env: ToolEnvironment): number {
  const node = selectNode(operands, env);
  const on = Object.entries(flagLabels).flatMap(([flag, word]) =>
    node.flags[flag as keyof typeof flagLabels] ? [word] : [],
  );
  env.out(`${[node.status, ...(isPresumedUp(node.status) ? on : [])].join(' ')}\n`);
  return exitOk;
}

function isup(operands: readonly string[], env: ToolEnvironment): number {
  const up = isPresumedUp(selectNode(operands, env).status);
  env.out(up ? 'yes\n' : 'no\n');
  return up ? exitOk : exitNo;
}

function setspeed(operands: readonly string[], { hpc }: ToolEnvironment): number {
  const [speed] = operands;
  assertNoOperands(operands.slice(1));
  if (speed === undefined || !/^\d{1,8}$/.test(speed))
    throw toolUsageError(`expected a speed, got ${speed === undefined ? 'nothing' : `"${speed}"`}`, usage);
  selfNode(hpc);
  hpc.write('admin/speed', `${Number(speed)}\n`);
  return exitOk;
}
