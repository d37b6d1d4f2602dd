// mosmon: shows the cluster as a bar chart in a terminal. openMosix mosmon(1), src/agent/openmosix.md 3.4.
import { defaultMonitorView, handleMonitorKey, helpLines, type MonitorView } from '../../cluster/monitor.ts';
import { watch } from '../../cluster/monitor-terminal.ts';
import { allNodes, findNode, selfNode } from './hpc.ts';
import { exitOk, type Tool, toolUsageError } from './tool.ts';

export const usage = 'mosmon [-w|-v|-V|-a] [-s|-m|-r|-n|-u|-l|-L] [-d] [-t] [-h] [+NODE]';

export const mosmon: Tool = async (args, { hpc, out }) => {
  const view = viewOf(args, (name) => findNode(allNodes(hpc), name).id);
  if (view.help) {
    out(`usage: ${usage}\n\n${helpLines.join('\n')}\n`);
    return exitOk;
  }
  selfNode(hpc);
  await watch({ view, nodes: async () => allNodes(hpc), input: process.stdin, output: process.stdout });
  return exitOk;
};

/** Options match the interactive keys. openMosix's -F (kernel file) is rejected. */
export function viewOf(args: readonly string[], idOf: (name: string) => number): MonitorView {
  let view = defaultMonitorView;
  for (const arg of args) {
    const [, node] = /^\+(.+)$/.exec(arg) ?? [];
    const letters = /^-([wvVasmrnulLdthH]+)$/.exec(arg)?.[1] ?? '';
    if (node !== undefined) view = { ...view, from: /^\d{1,5}$/.test(node) ? Number(node) : idOf(node) };
    else if (letters === '') throw toolUsageError(`"${arg}" is not an option of mosmon`, usage);
    for (const letter of letters) {
      const pressed = handleMonitorKey(view, undefined, letter, []);
      if (pressed !== undefined && pressed !== 'quit') ({ view } = pressed);
    }
  }
  return view;
}
