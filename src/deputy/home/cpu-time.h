// Makes the program's own CPU clocks and timers include its time away, which the home's kernel has not seen.
//
// `add_away_time` corrects the result of each call that reads such a clock. The program may read it at any later
// time, so it stays traced at home, unless it repays its time away (repay.h). A trial comes home at an early reading,
// while that is cheap. A CPU timer must fire at home, so the process returns shortly before.
#pragma once
#include "../tracee.h"

extern int64_t away_ns;          // CPU time of earlier stays that has not been repaid
extern bool is_correcting_usage; // so the process is followed at home

int64_t home_cpu_ns(void);
void note_usage(Thread *thread);
void notice_early_reading(Thread *thread);
bool add_away_time(Thread *thread, const Registers *call);
void read_cpu_timers(uint64_t scratch);
bool has_cpu_timer(void);
bool needs_lasting_correction(void);
bool is_cpu_timer_due(int64_t used_ns);
void account_stay(void);
