// The order of `farm power` to an agent: shut this machine down, or restart it.
import { fields, oneOf } from '../../../base/fields.ts';

/** Purpose of the stream on an agent's link that brings the order. */
export const powerPurpose = 'farm.power';

const programs = ['poweroff', 'reboot'] as const;

export interface PowerQuestion {
  readonly ask: 'power';
  /** The program that the agent runs; systemd and OpenRC have both. */
  readonly program: (typeof programs)[number];
}

/** Throws `WireError` `shape`. */
export function readPowerQuestion(value: unknown): PowerQuestion {
  return { ask: 'power', program: oneOf(fields(value, 'an order'), 'program', programs) };
}
