// `farm power` request that makes an agent shut down or reboot its machine.
import * as z from 'zod/mini';
import { FarmError } from '../../../base/errors.ts';
import { listOf, objectParser, textMatching } from '../../../base/json/schemas.ts';
import { maxUses, usePattern } from './use.ts';

/** Link stream type that carries the request. */
export const powerPurpose = 'farm.power';

/** Throws `WireError` `shape`. */
export const readAgentPowerRequest = objectParser(() => ({
  ask: z.transform(() => 'power' as const),
  /** The program that the agent runs; systemd and OpenRC have both. */
  program: z.enum(['poweroff', 'reboot']),
}));
export type AgentPowerRequest = ReturnType<typeof readAgentPowerRequest>;

/** Returns the agent's error for an order that the node's system has not accepted. */
export function refusedOrder(program: AgentPowerRequest['program'], reason: string): FarmError {
  return new FarmError(
    'power.denied',
    `its system refuses to ${program === 'reboot' ? 'restart' : 'shut down'}: ${reason.replace(/\s+/g, ' ')}`,
    "use the PC's power button; a node with a BMC can also be switched off by: farm power off NODE",
  );
}

/** Link stream type of the request that an agent obeys only while its node is idle. */
export const idlePowerPurpose = 'farm.power-if-idle';

export interface IdlePowerRequest extends Pick<AgentPowerRequest, 'program'> {
  readonly ask: 'power-if-idle';
}

/** Reads the uses for which the agent has refused. There are none if the node goes down. */
export const readIdlePowerReply = objectParser(() => ({ uses: listOf(maxUses, textMatching(usePattern)) }));
