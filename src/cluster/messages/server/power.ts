// `farm power` request that makes an agent shut down or reboot its machine.
import { fields, oneOf } from '../../../base/fields.ts';

/** Link stream type that carries the request. */
export const powerPurpose = 'farm.power';

const programs = ['poweroff', 'reboot'] as const;

export interface AgentPowerRequest {
  readonly ask: 'power';
  /** The program that the agent runs; systemd and OpenRC have both. */
  readonly program: (typeof programs)[number];
}

/** Throws `WireError` `shape`. */
export function readAgentPowerRequest(value: unknown): AgentPowerRequest {
  return { ask: 'power', program: oneOf(fields(value, 'a request'), 'program', programs) };
}
