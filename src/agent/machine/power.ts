// Shuts this node down, restarts it, or logs its forgotten desktops out, on the server's order.
import { errorMessage } from '../../base/errors.ts';
import { run } from '../../base/processes.ts';
import type { AgentPowerRequest } from '../../cluster/messages/server/power.ts';

/**
 * Since systemd 257, logind refuses even root while any user holds an inhibitor. The target is then started without
 * logind. Rejects with both errors if that fails too.
 */
export async function goDown(program: AgentPowerRequest['program'], runProgram = run): Promise<void> {
  try {
    await runProgram(program, []);
  } catch (refusal) {
    const args = ['start', '--no-block', '--job-mode=replace-irreversibly', `${program}.target`];
    await runProgram('systemctl', args).catch((error: unknown) => {
      throw new Error(`${errorMessage(refusal)}; ${errorMessage(error)}`, { cause: error });
    });
  }
}

/** Returns the names of the users who are logged out now. The program comes with the feature `desktop`. */
export async function logOutForgotten(minutes: number): Promise<readonly string[]> {
  const output = await run('/usr/lib/farm/desktop/log-out-forgotten', [String(minutes)], {
    signal: AbortSignal.timeout(15_000),
  });
  return String(output).split('\n').filter(Boolean);
}
