// Frees a process from its tracer, by letting it use as much CPU time at home as it has used away.
//
// Linux then counts that time itself, so the program's clocks need no more correction. The process is paused meanwhile,
// so this is done only for a short time away: at the return if it is very short, and otherwise once tracing has cost as
// much. A program that makes many calls after a brief stay thus loses a few seconds at most.
#pragma once
#include "../tracee.h"

int64_t repaid_ns(void);
void repay_at_return(void);
bool is_repayment_due(void);
void repay(void);
