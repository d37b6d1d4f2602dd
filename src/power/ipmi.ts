// Switches a node by IPMI 2.0, with ipmitool(1).
// The password goes by its file, because every user of this machine can read arguments.
import { FarmError, sentence } from '../base/errors.ts';
import { run } from '../base/processes.ts';
import { type Controller, controllerOf } from './controller.ts';
import { type PowerOrder, type PowerOutcome, type PowerState, stepFor } from './order.ts';
import { type IpmiPower, privileges } from './setting.ts';

/** Time for one call of ipmitool, in milliseconds. Its own patience with a silent controller is 4 tries of 1 s for each of some ten messages. */
const patience = 30_000;

const words = { on: 'on', off: 'off', shutdown: 'soft', cycle: 'cycle' } as const;

interface Login extends Controller {
  readonly privilege: (typeof privileges)[number];
  readonly cipher: number | undefined;
}

export async function orderByIpmi(power: IpmiPower, order: PowerOrder, directory: string): Promise<PowerOutcome> {
  const controller = controllerOf(power, directory);
  const { login, state } = await logIn(controller, power);
  if (order === 'status') return { kind: 'state', state };
  const step = stepFor(order, state);
  if (step === 'nothing') return { kind: 'told', detail: `is ${state} already` };
  const said = await chassis(login, words[step]);
  return { kind: 'told', detail: said.trim().split('\n').at(-1) ?? '' };
}

/** Asks for the state with the privilege of farm.yaml, or else with the highest one that the controller grants the user. */
async function logIn(controller: Controller, { privilege: wanted, cipher }: IpmiPower): Promise<{ readonly login: Login; readonly state: PowerState }> {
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

/** Reads the state from ipmitool's answer, such as `Chassis Power is on`. */
export function stateIn(text: string): PowerState {
  const [, state] = /^Chassis Power is (on|off)$/m.exec(text) ?? [];
  return state === 'on' || state === 'off' ? state : 'unknown';
}

async function chassis(login: Login, word: string): Promise<string> {
  const { address, user, passwordFile, privilege, cipher } = login;
  const [host = '', port] = address.split(':');
  const where = ['-I', 'lanplus', '-H', host, ...(port === undefined ? [] : ['-p', port]), '-U', user, '-f', passwordFile];
  // Without -v ipmitool has one message for a wrong password, an unknown user and a silent controller.
  const how = ['-L', privilege.toUpperCase(), ...(cipher === undefined ? [] : ['-C', String(cipher)]), '-v'];
  const signal = AbortSignal.timeout(patience);
  try {
    return (await run('ipmitool', [...where, ...how, 'chassis', 'power', word], { signal })).toString();
  } catch (error) {
    if (signal.aborted || sentence(error).includes('Get Auth Capabilities error')) {
      throw new FarmError('power.silent', `${address} does not answer`, 'is it reachable from here, and IPMI over LAN allowed?', error);
    }
    throw refusalIn(error, login) ?? error;
  }
}

/** Returns the controller's refusal that a failure of ipmitool tells of, if it does. */
function refusalIn(error: unknown, { address, user, passwordFile, privilege }: Login): FarmError | undefined {
  const said = sentence(error);
  const levels = 'switching needs the privilege operator: compare the rights of the user in the controller, and `privilege` in farm.yaml';
  if (/Set Session Privilege Level to \w+ failed|(?:unauthorized|invalid) role/i.test(said)) {
    return new FarmError('power.privilege', `${address} does not grant user ${user} the privilege ${privilege}`, levels, error);
  }
  if (/Chassis Power.*Insufficient privilege/i.test(said)) {
    return new FarmError('power.privilege', `${address} does not let user ${user} do that as ${privilege}`, levels, error);
  }
  const refused = (complaint: string, hint: string): FarmError => new FarmError('power.refused', `${address} ${complaint}`, hint, error);
  if (said.includes('RAKP 2 HMAC is invalid')) return refused(`refuses the password of user ${user}`, `compare the first line of ${passwordFile}`);
  if (said.includes('unauthorized name')) return refused(`has no user ${user}`, 'compare `user` with its own settings');
  if (/invalid \w+ algorithm|no matching cipher suite/.test(said))
    return refused('refuses the cipher suite', 'write `cipher: 17` or `cipher: 3` to `power.ipmi`');
  return undefined;
}
