// Accounts the copy's CPU time to the original, whose kernel has not seen it: clocks, resource usage and timers.
#include "home.h"

#include <sys/time.h>
#include <sys/times.h>

// A timer must fire at home, so the program returns this long before. It covers the delay of progress reports.
#define TIMER_MARGIN (2 * TICK)
#define CLOCK_TICK (SECOND / 100)

int64_t away_ns;
bool has_seen_away_time;

static const int timer_kinds[] = {ITIMER_VIRTUAL, ITIMER_PROF};
static struct itimerval timers[COUNT(timer_kinds)];

// Adds to a timespec or timeval of the process, whose fraction has the given unit.
static void add_to_time(uint64_t address, int64_t unit_ns, int64_t ns) {
  int64_t time[2];
  if (read_memory(address, time, sizeof time) != sizeof time) return;
  ns += time[0] * SECOND + time[1] * unit_ns;
  write_memory(address, (int64_t[2]){ns / SECOND, ns % SECOND / unit_ns}, sizeof time);
}

// Corrects the result of a finished call, if it has read the program's own CPU time. `thread_ns` and `process_ns`:
// the CPU time of the current stay.
void add_away_time(const Thread *thread, const Registers *call, int64_t thread_ns, int64_t process_ns) {
  if (!reads_cpu_clock(call) || (long)call->rax < 0) return;
  thread_ns += thread->away_ns;
  process_ns += away_ns;
  int which = call->rdi;
  if (call->orig_rax == SYS_getrusage) {
    add_to_time(call->rsi, 1000, which == RUSAGE_THREAD ? thread_ns : process_ns);
  } else if (call->orig_rax == SYS_times) {
    clock_t user;
    if (call->rdi == 0 || read_memory(call->rdi, &user, sizeof user) != sizeof user) return;
    user += process_ns / CLOCK_TICK;
    write_memory(call->rdi, &user, sizeof user);
  } else {
    bool is_thread = which < 0 ? IS_THREAD_CLOCK(which) : which == CLOCK_THREAD_CPUTIME_ID;
    pid_t owner = which < 0 ? PID_OF_CLOCK(which) : 0;
    if (owner != 0 && owner != (is_thread ? thread->tid : process_id)) return;
    add_to_time(call->rsi, 1, is_thread ? thread_ns : process_ns);
  }
  has_seen_away_time = true;
}

static int64_t remaining_ns(size_t index) {
  return timers[index].it_value.tv_sec * SECOND + timers[index].it_value.tv_usec * 1000;
}

// `scratch`: a page of the original.
void read_cpu_timers(uint64_t scratch) {
  for (size_t index = 0; index < COUNT(timers); index++) {
    MUST_INJECT(threads, getitimer, timer_kinds[index], scratch);
    read_memory(scratch, &timers[index], sizeof timers[index]);
  }
}

bool is_cpu_timer_due(int64_t stay_ns) {
  for (size_t index = 0; index < COUNT(timers); index++)
    if (remaining_ns(index) > 0 && remaining_ns(index) < stay_ns + TIMER_MARGIN * (int64_t)thread_count) return true;
  return false;
}

// Shortens the timers of the frozen original by the CPU time of a stay.
void advance_cpu_timers(int64_t stay_ns) {
  for (size_t index = 0; index < COUNT(timers); index++) {
    if (stay_ns == 0 || remaining_ns(index) == 0) continue;
    int64_t left = MAX(remaining_ns(index) - stay_ns, 1000);
    struct itimerval timer = {timers[index].it_interval, {left / SECOND, left % SECOND / 1000}};
    uint64_t scratch = MUST_INJECT(threads, mmap, 0, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    write_memory(scratch, &timer, sizeof timer);
    MUST_INJECT(threads, setitimer, timer_kinds[index], scratch, 0);
    MUST_INJECT(threads, munmap, scratch, PAGE);
  }
}
