// Controls power by Redfish (DMTF DSP0266) through PowerState and the Reset action. All responses are size-limited and
// validated.
import * as z from 'zod';
import { errorMessage, FarmError } from '../base/errors.ts';
import { failedOutcome, type PowerCommand, type PowerOutcome, type PowerState, stepFor } from './command.ts';
import { controllerOf } from './controller.ts';
import { RedfishLogin } from './redfish-login.ts';
import {
  linkSchema,
  parseResource,
  type RedfishRequest,
  type RedfishTransport,
  requireSuccess,
} from './redfish-response.ts';
import { findSystem } from './redfish-systems.ts';
import { openRedfish } from './redfish-transport.ts';
import type { RedfishPower } from './setting.ts';

const wordSchema = z.string().regex(/^[ -~]{0,256}$/);
const valuesSchema = z.array(wordSchema).max(100).nullish();
const resetSchema = z.object({
  target: linkSchema,
  'ResetType@Redfish.AllowableValues': valuesSchema,
  '@Redfish.ActionInfo': linkSchema.nullish(),
});
const stateSchema = z.object({ PowerState: wordSchema.nullish() });
const actionsSchema = z.object({ Actions: z.object({ '#ComputerSystem.Reset': resetSchema.optional() }).optional() });
const actionInfoSchema = z.object({
  Parameters: z.array(z.object({ Name: wordSchema, AllowableValues: valuesSchema })).optional(),
});
const etagSchema = z.object({ '@odata.etag': wordSchema.optional() });

/** Values of ResetType in Resource.Reset, the preferred one first (DSP0268). */
const resetTypes = {
  on: ['On', 'ForceOn', 'PushPowerButton'],
  off: ['ForceOff'],
  shutdown: ['GracefulShutdown', 'PushPowerButton'],
  cycle: ['PowerCycle', 'ForceRestart'],
} as const;

/** Runs a command and always logs out. Throws as `controllerOf` and `openRedfish`. */
export async function powerByRedfish(
  power: RedfishPower,
  command: PowerCommand,
  directory: string,
): Promise<PowerOutcome> {
  const controller = controllerOf(power, directory);
  const login = new RedfishLogin(openRedfish(controller.address, power, directory), controller);
  const outcome = await runSystemCommand((request) => login.send(request), command, power.system).catch(failedOutcome);
  try {
    await login.logOut();
    return outcome;
  } catch (error) {
    // Keep the outcome: a retry would restart the machine twice.
    const note = `(the session stays open: ${errorMessage(error)})`;
    return outcome.kind === 'failed'
      ? { ...outcome, reason: `${outcome.reason} ${note}` }
      : { ...outcome, detail: `${outcome.detail ?? ''} ${note}`.trim() };
  }
}

/** Runs a command; `id` selects among several systems. Throws `power.redfish` and transport errors. */
export async function runSystemCommand(
  transport: RedfishTransport,
  command: PowerCommand,
  id: string | undefined,
): Promise<PowerOutcome> {
  const link = await findSystem(transport, id);
  const system = await transport({ method: 'GET', link });
  const reported = parseResource(system, stateSchema).PowerState ?? 'is missing';
  const state = stateOf(reported);
  if (command === 'status')
    return { kind: 'state', state, ...(state === 'unknown' ? { detail: `PowerState ${reported}` } : {}) };
  const step = stepFor(command, state);
  if (step === 'nothing') return { kind: 'told', detail: `is ${state} already` };
  const reset = parseResource(system, actionsSchema).Actions?.['#ComputerSystem.Reset'];
  if (reset === undefined)
    throw new FarmError(
      'power.redfish',
      `the system ${link} has no Reset action`,
      'name another `system`, or use `ipmi`',
    );
  const allowed = await allowedTypes(transport, reset);
  // The button toggles, so it is unsafe in an unknown state.
  const wanted = resetTypes[step].filter((each) => each !== 'PushPowerButton' || state !== 'unknown');
  const type = wanted.find((each) => allowed.length === 0 || allowed.includes(each));
  if (type === undefined)
    throw new FarmError(
      'power.redfish',
      `its controller has no ${wanted.join(' or ')}`,
      `it has ${allowed.join(', ')}`,
    );
  await postAction(transport, { method: 'POST', link: reset.target, body: { ResetType: type } }, link);
  return { kind: 'told', detail: type };
}

/** Returns the ResetType values from the action or its ActionInfo; empty if unspecified. */
async function allowedTypes(
  transport: RedfishTransport,
  reset: z.output<typeof resetSchema>,
): Promise<readonly string[]> {
  const { 'ResetType@Redfish.AllowableValues': values, '@Redfish.ActionInfo': link } = reset;
  if (values?.length || !link) return values ?? [];
  const response = await transport({ method: 'GET', link });
  if (response.status === 404) return []; // the action may still work, and validates the value itself
  return (
    parseResource(response, actionInfoSchema).Parameters?.find(({ Name }) => Name === 'ResetType')?.AllowableValues ??
    []
  );
}

/** Posts an action, retrying with the current ETag on 428 or 412, which mean it had no effect. */
async function postAction(transport: RedfishTransport, action: RedfishRequest, systemLink: string): Promise<void> {
  let response = await transport(action);
  // The second attempt handles a changed ETag; the third, services that reject weak ETags (RFC 9110 13.1.1).
  for (const form of ['given', 'given', 'strong'] as const) {
    if (response.status !== 428 && response.status !== 412) break;
    const system = await transport({ method: 'GET', link: systemLink });
    const etag = system.headers.etag ?? parseResource(system, etagSchema)['@odata.etag'];
    if (etag === undefined) break;
    response = await transport({
      ...action,
      headers: { 'if-match': form === 'strong' ? etag.replace(/^W\//, '') : etag },
    });
  }
  requireSuccess(response);
}

/** Returns the state. PoweringOn and PoweringOff are `unknown`, because neither is done yet. */
function stateOf(reported: string): PowerState {
  if (reported === 'On') return 'on';
  return reported === 'Off' ? 'off' : 'unknown';
}
