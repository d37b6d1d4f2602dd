// Encodes a node's state as the bits of /hpc/nodes/N/status, as defined in gossimon's header file.

export type NodeCondition = 'up' | 'suspect' | 'down' | 'left' | 'unknown';

export interface StatusSource {
  readonly status: NodeCondition;
  readonly flags: {
    readonly stay: boolean;
    readonly lstay: boolean;
    readonly block: boolean;
    readonly quiet: boolean;
    readonly nomfs: boolean;
  };
}

const configured = 1;
const up = 2;
const flagBits = { stay: 4, lstay: 8, block: 16, quiet: 32, nomfs: 64 } as const;

/** A suspect node's measurements stay valid until it is declared dead. */
export function isPresumedUp(status: NodeCondition): boolean {
  return status === 'up' || status === 'suspect';
}

/** Returns the bits; `configured` is always set, because only nodes of the map have a directory. */
export function statusBits({ status, flags }: StatusSource): number {
  if (!isPresumedUp(status)) return configured;
  let bits = configured | up;
  for (const [flag, bit] of Object.entries(flagBits)) if (flags[flag as keyof typeof flagBits]) bits |= bit;
  return bits;
}

/** Percentage of time not stalled on memory (100 minus PSI): mosmon's `u`. */
export function utilizability({ pressure }: { readonly pressure: { readonly memory: number } }): number {
  return Math.min(100, Math.max(0, 100 - pressure.memory));
}
