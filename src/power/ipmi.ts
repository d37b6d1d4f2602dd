// Controls power and opens the serial console by IPMI 2.0, with ipmitool(1), which copes with odd BMCs. The password is
// passed by file, because arguments are world-readable.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { errorMessage, FarmError } from '../base/errors.ts';
import { failureOf, run } from '../base/processes.ts';
import { type PowerCommand, type PowerOutcome, type PowerState, stepFor } from './command.ts';
import { type Controller, controllerOf } from './controller.ts';
import { type IpmiPower, privileges } from './setting.ts';

/** The wait for ipmitool. ipmitool itself tries 4 times for 1 s on each of about ten messages. */
const ipmitoolTimeoutMs = 30_000;

const chassisCommands = { on: 'on', off: 'off', shutdown: 'soft', cycle: 'cycle' } as const;

interface Login extends Controller {
  readonly privilege: (typeof privileges)[number];
  readonly cipher: number | undefined;
}

export async function powerByIpmi(power: IpmiPower, command: PowerCommand, directory: string): Promise<PowerOutcome> {
  const controller = controllerOf(power, directory);
  const { login, state } = await logIn(controller, power);
  if (command === 'status') return { kind: 'state', state };
  const step = stepFor(command, state);
  if (step === 'nothing') return { kind: 'told', detail: `is ${state} already` };
  const output = await chassis(login, chassisCommands[step]);
  return { kind: 'told', detail: output.trim().split('\n').at(-1) ?? '' };
}

/** Queries the state with the configured privilege, or else the highest one granted. */
async function logIn(
  controller: Controller,
  { privilege: wanted, cipher }: IpmiPower,
): Promise<{ readonly login: Login; readonly state: PowerState }> {
  let refusal: unknown;
  for (const privilege of wanted === undefined ? privileges : [wanted]) {
    const login = { ...controller, privilege, cipher };
    try {
      return { login, state: stateIn(await chassis(login, 'status')) };
    } catch (error) {
      if (!(error instanceof FarmError) || error.code !== 'power.privilege') throw error;
      refusal = error;
    }
  }
  throw refusal;
}

/** Parses output such as `Chassis Power is on`. */
export function stateIn(text: string): PowerState {
  const [, state] = /^Chassis Power is (on|off)$/m.exec(text) ?? [];
  return state === 'on' || state === 'off' ? state : 'unknown';
}

/** Connects this process's terminal to Serial over LAN, until the user detaches. Throws `power.console`. */
export async function attachConsole(power: IpmiPower, directory: string, takesOver: boolean): Promise<void> {
  const { login } = await logIn(controllerOf(power, directory), power);
  const sol = [...loginArgs(login), 'sol'];
  // This fails if there is no other session. If one remains, the activation says so.
  if (takesOver) await failureOf(run('ipmitool', [...sol, 'deactivate']));
  const [status, signal] = await once(spawn('ipmitool', [...sol, 'activate'], { stdio: 'inherit' }), 'exit');
  if (status !== 0)
    throw new FarmError(
      'power.console',
      `the serial console of ${login.address} has failed: ipmitool exited with ${status ?? signal}`,
      'if another session holds it, add --force; otherwise enable Serial over LAN for this user in the controller',
    );
}

function loginArgs({ address, user, passwordFile, privilege, cipher }: Login): readonly string[] {
  const [host = '', port] = address.split(':');
  const where = ['-I', 'lanplus', '-H', host, ...(port === undefined ? [] : ['-p', port])];
  const who = ['-U', user, '-f', passwordFile, '-L', privilege.toUpperCase()];
  return [...where, ...who, ...(cipher === undefined ? [] : ['-C', String(cipher)])];
}

async function chassis(login: Login, subcommand: string): Promise<string> {
  // Without -v, ipmitool prints the same error for a wrong password, an unknown user and an unresponsive BMC.
  const args = [...loginArgs(login), '-v', 'chassis', 'power', subcommand];
  const signal = AbortSignal.timeout(ipmitoolTimeoutMs);
  try {
    return (await run('ipmitool', args, { signal })).toString();
  } catch (error) {
    if (signal.aborted || errorMessage(error).includes('Get Auth Capabilities error')) {
      throw new FarmError(
        'power.silent',
        `${login.address} does not answer`,
        'check that this server can reach the controller, and that IPMI over LAN is enabled in it',
        error,
      );
    }
    throw classifyIpmiError(error, login) ?? error;
  }
}

/** Recognizes privilege and authentication errors in ipmitool's output. */
function classifyIpmiError(error: unknown, { address, user, passwordFile, privilege }: Login): FarmError | undefined {
  const output = errorMessage(error);
  const levels =
    'switching needs the privilege operator: check the rights of the user in the controller, and `privilege` in farm.yaml';
  if (/Set Session Privilege Level to \w+ failed|(?:unauthorized|invalid) role/i.test(output)) {
    return new FarmError(
      'power.privilege',
      `${address} does not grant user ${user} the privilege ${privilege}`,
      levels,
      error,
    );
  }
  if (/Chassis Power.*Insufficient privilege/i.test(output)) {
    return new FarmError(
      'power.privilege',
      `${address} does not let user ${user} do that as ${privilege}`,
      levels,
      error,
    );
  }
  const refused = (problem: string, hint: string): FarmError =>
    new FarmError('power.refused', `${address} ${problem}`, hint, error);
  if (output.includes('RAKP 2 HMAC is invalid'))
    return refused(`refuses the password of user ${user}`, `check the password in the first line of ${passwordFile}`);
  if (output.includes('unauthorized name'))
    return refused(`has no user ${user}`, 'check that `user` in farm.yaml names a user of the controller');
  if (/invalid \w+ algorithm|no matching cipher suite/.test(output))
    return refused('refuses the cipher suite', 'set `cipher: 17` or `cipher: 3` under `power.ipmi` in farm.yaml');
  return undefined;
}
