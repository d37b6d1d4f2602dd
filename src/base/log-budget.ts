// Token bucket that rate-limits log lines caused by clients, so a packet flood cannot fill the disk.

interface BudgetLimits {
  /** Lines that may be written at once. */
  readonly burst: number;
  /** Sustained rate, in lines per second. */
  readonly perSecond: number;
}

/** Bucket state; `spendToken` returns the next state. */
export interface LogBudget {
  readonly limits: BudgetLimits;
  /** Lines that may be written now. */
  readonly tokens: number;
  /** When `tokens` was computed, in milliseconds. */
  readonly at: number;
  /** Lines suppressed since the last one written. */
  readonly suppressed: number;
}

/** Enough to log a rack of new machines booting at once, but not a flood. */
const unknownClientLimits: BudgetLimits = { burst: 100, perSecond: 5 };

/** Enough for 1,250 machines booting at once, at four lines each. A log line costs as much as the reply itself. */
export const servedClientLimits: BudgetLimits = { burst: 5_000, perSecond: 100 };

export function fullBudget(now: number, limits: BudgetLimits = unknownClientLimits): LogBudget {
  return { limits, tokens: limits.burst, at: now, suppressed: 0 };
}

/** Takes a token if one is available. `suppressed` counts the lines dropped before this one. */
export function spendToken(
  budget: LogBudget,
  now: number,
): { readonly allowed: boolean; readonly suppressed: number; readonly next: LogBudget } {
  const { limits } = budget;
  const elapsed = Math.max(0, now - budget.at);
  const tokens = Math.min(limits.burst, budget.tokens + (elapsed * limits.perSecond) / 1000);
  if (tokens < 1)
    return { allowed: false, suppressed: 0, next: { limits, tokens, at: now, suppressed: budget.suppressed + 1 } };
  return { allowed: true, suppressed: budget.suppressed, next: { limits, tokens: tokens - 1, at: now, suppressed: 0 } };
}
