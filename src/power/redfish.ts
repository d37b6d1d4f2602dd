// Switches a node by Redfish (DMTF DSP0266): reads the system's PowerState and posts its Reset action.
// Everything that a controller says is bounded and checked.
import * as z from 'zod';
import { FarmError, sentence } from '../base/errors.ts';
import { controllerOf } from './controller.ts';
import { failedBy, type PowerOrder, type PowerOutcome, type PowerState, stepFor } from './order.ts';
import { linkSchema, type RedfishDoor, type RedfishRequest, requireSuccess, resourceIn } from './redfish-answer.ts';
import { openRedfish } from './redfish-door.ts';
import { RedfishLogin } from './redfish-login.ts';
import { findSystem } from './redfish-systems.ts';
import type { RedfishPower } from './setting.ts';

const wordSchema = z.string().regex(/^[ -~]{0,256}$/);
const valuesSchema = z.array(wordSchema).max(100).nullish();
const resetSchema = z.object({ target: linkSchema, 'ResetType@Redfish.AllowableValues': valuesSchema, '@Redfish.ActionInfo': linkSchema.nullish() });
const stateSchema = z.object({ PowerState: wordSchema.nullish() });
const actionsSchema = z.object({ Actions: z.object({ '#ComputerSystem.Reset': resetSchema.optional() }).optional() });
const actionInfoSchema = z.object({ Parameters: z.array(z.object({ Name: wordSchema, AllowableValues: valuesSchema })).optional() });
const etagSchema = z.object({ '@odata.etag': wordSchema.optional() });

/** Values of ResetType in Resource.Reset, the preferred one first (DSP0268). */
const resetTypes = {
  on: ['On', 'ForceOn', 'PushPowerButton'],
  off: ['ForceOff'],
  shutdown: ['GracefulShutdown', 'PushPowerButton'],
  cycle: ['PowerCycle', 'ForceRestart'],
} as const;

/** Carries out an order, and logs out whatever came of it. Throws the errors of `controllerOf` and `openRedfish`. */
export async function orderByRedfish(power: RedfishPower, order: PowerOrder, directory: string): Promise<PowerOutcome> {
  const controller = controllerOf(power, directory);
  const login = new RedfishLogin(openRedfish(controller.address, power, directory), controller);
  const outcome = await orderSystem((request) => login.send(request), order, power.system).catch(failedBy);
  try {
    await login.logOut();
    return outcome;
  } catch (error) {
    // The order still counts as done: somebody who repeats it would restart the machine twice.
    const note = `(the session stays open: ${sentence(error)})`;
    return outcome.kind === 'failed' ? { ...outcome, reason: `${outcome.reason} ${note}` } : { ...outcome, detail: `${outcome.detail ?? ''} ${note}`.trim() };
  }
}

/** Carries out an order. `id` names one of several computer systems that the service has. Throws `power.redfish`, and the errors of `door`. */
export async function orderSystem(door: RedfishDoor, order: PowerOrder, id: string | undefined): Promise<PowerOutcome> {
  const link = await findSystem(door, id);
  const system = await door({ method: 'GET', link });
  const said = resourceIn(system, stateSchema).PowerState ?? 'is missing';
  const state = stateOf(said);
  if (order === 'status') return { kind: 'state', state, ...(state === 'unknown' ? { detail: `PowerState ${said}` } : {}) };
  const step = stepFor(order, state);
  if (step === 'nothing') return { kind: 'told', detail: `is ${state} already` };
  const reset = resourceIn(system, actionsSchema).Actions?.['#ComputerSystem.Reset'];
  if (reset === undefined) throw new FarmError('power.redfish', `the system ${link} has no Reset action`, 'name another `system`, or use `ipmi`');
  const allowed = await allowedTypes(door, reset);
  // The button does the opposite of the order if the machine is not in the state that is assumed.
  const wanted = resetTypes[step].filter((each) => each !== 'PushPowerButton' || state !== 'unknown');
  const type = wanted.find((each) => allowed.length === 0 || allowed.includes(each));
  if (type === undefined) throw new FarmError('power.redfish', `its controller has no ${wanted.join(' or ')}`, `it has ${allowed.join(', ')}`);
  await postAction(door, { method: 'POST', link: reset.target, body: { ResetType: type } }, link);
  return { kind: 'told', detail: type };
}

/** Returns the values of ResetType that stand in the action or in its ActionInfo; none if the service does not tell. */
async function allowedTypes(door: RedfishDoor, reset: z.output<typeof resetSchema>): Promise<readonly string[]> {
  const { 'ResetType@Redfish.AllowableValues': values, '@Redfish.ActionInfo': link } = reset;
  if (values?.length || !link) return values ?? [];
  const answer = await door({ method: 'GET', link });
  if (answer.status === 404) return []; // the action may work though its description is missing, and refuses a wrong value itself
  return resourceIn(answer, actionInfoSchema).Parameters?.find(({ Name }) => Name === 'ResetType')?.AllowableValues ?? [];
}

/** Posts an action, and again with the system's present ETag if the service demands one (status 428 or 412): then it has done nothing. */
async function postAction(door: RedfishDoor, action: RedfishRequest, systemLink: string): Promise<void> {
  let answer = await door(action);
  // The second try is for a tag that changed meanwhile, the third for services that match no weak tag (RFC 9110 13.1.1).
  for (const form of ['given', 'given', 'strong'] as const) {
    if (answer.status !== 428 && answer.status !== 412) break;
    const system = await door({ method: 'GET', link: systemLink });
    const etag = system.headers.etag ?? resourceIn(system, etagSchema)['@odata.etag'];
    if (etag === undefined) break;
    answer = await door({ ...action, headers: { 'if-match': form === 'strong' ? etag.replace(/^W\//, '') : etag } });
  }
  requireSuccess(answer);
}

/** Returns the state. PoweringOn and PoweringOff are `unknown`, because neither is done yet. */
function stateOf(said: string): PowerState {
  if (said === 'On') return 'on';
  return said === 'Off' ? 'off' : 'unknown';
}
