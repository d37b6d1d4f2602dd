// Accounts the copy's CPU time to the original, whose kernel has not seen it: clocks, resource usage and timers.
#include "cpu-time.h"
#include "../calls.h"
#include "../linux.h"
#include "recall.h"
#include "stay.h"

#include <stddef.h>
#include <sys/time.h>
#include <sys/times.h>

// A timer must fire at home, so the program returns this long before. It covers the delay of progress reports.
#define TIMER_MARGIN (2 * TICK)
#define CLOCK_TICK (SECOND / 100)
// A reading of a CPU clock is early until a stay has used this much.
#define EARLY_CPU_TIME (100 * MILLISECOND)
// The copy's peak memory may exceed the program's by this much, for the pages of its tracer.
#define PEAK_TOLERANCE_KB (16 * 1024)

int64_t away_ns;
bool is_correcting_usage;
static bool has_seen_user_time; // from times(2) or getrusage(2), corrected
static int64_t peak_kb;         // the least that getrusage(2) reports

static const int timer_kinds[] = {ITIMER_VIRTUAL, ITIMER_PROF};
static struct itimerval timers[COUNT(timer_kinds)];

// Returns the CPU time of this tracer and the original. Once that has ended, its latest reading counts.
int64_t home_cpu_ns(void) {
  static struct timespec original;
  if (!has_ended) clock_gettime(PROCESS_CPU_CLOCK(process_id), &original);
  return clock_ns(CLOCK_PROCESS_CPUTIME_ID) + original.tv_sec * SECOND + original.tv_nsec;
}

// Takes the figures that a trip brings along. The program sees them, so they count even if no further report arrives.
void note_usage(Thread *thread) {
  const Context *context = &thread->context;
  if (!reads_cpu_clock(&context->registers)) return;
  Thread *owner = owner_of_clock(thread, &context->registers);
  if (owner != NULL) owner->stay_ns = MAX(owner->stay_ns, context->thread_cpu_ns);
  stay.cpu_ns = MAX(stay.cpu_ns, context->process_cpu_ns);
  stay.peak_kb = MAX(stay.peak_kb, context->peak_kb);
}

// Takes times(result), getrusage(who, result) or clock_gettime(clock, result).
static uint64_t result_address(const Registers *call) {
  return call_argument(call, call->orig_rax == SYS_times ? 0 : 1);
}

static bool reads_own_cpu_time(Thread *thread, const Registers *call) {
  if (!reads_cpu_clock(call) || result_address(call) == 0) return false;
  clockid_t clock = call_argument(call, 0);
  if (call->orig_rax != SYS_clock_gettime || clock >= 0 || owner_of_clock(thread, call) != NULL) return true;
  return PID_OF_CLOCK(clock) == 0 || PID_OF_CLOCK(clock) == process_id;
}

// Ends a trial if the call of this trip is an early reading. A loop that asks its clock at each step would make a trip
// for each, and be traced at home afterwards.
void notice_early_reading(Thread *thread) {
  if (!stay.request.is_trial || is_correcting_usage || stay.cpu_ns >= EARLY_CPU_TIME) return;
  if (!reads_own_cpu_time(thread, &thread->context.registers)) return;
  recall_with_code(REASON_CPU_CLOCK, "it read its CPU clock");
}

// Adds to a timespec or timeval, whose fraction has the given unit.
static void add_to_time(int64_t time[2], int64_t unit_ns, int64_t ns) {
  ns += time[0] * SECOND + time[1] * unit_ns;
  time[0] = ns / SECOND;
  time[1] = ns % SECOND / unit_ns;
}

// Corrects the result of a finished call, if it has read the program's own CPU time. Returns false if the trip of
// another thread has given the result's page back meanwhile, so that the call must be repeated.
bool add_away_time(Thread *thread, const Registers *call) {
  enum { MAXRSS = offsetof(struct rusage, ru_maxrss) / sizeof(int64_t) };
  if (!reads_own_cpu_time(thread, call) || (long)call->rax < 0) return true;
  const Thread *owner = owner_of_clock(thread, call);
  long number = call->orig_rax;
  uint64_t address = result_address(call);
  int64_t result[MAXRSS + 1] = {0}, ns = owner == NULL ? away_ns + stay.cpu_ns : owner->away_ns + owner->stay_ns;
  size_t size = number == SYS_getrusage ? sizeof result : sizeof(struct timespec);
  if (read_memory(address, result, size) != size) return false;
  if (number == SYS_times) result[0] += ns / CLOCK_TICK;
  else add_to_time(result, number == SYS_getrusage ? 1000 : 1, ns);
  if (number == SYS_getrusage) peak_kb = MAX(peak_kb, stay.peak_kb);
  result[MAXRSS] = MAX(result[MAXRSS], peak_kb);
  write_memory(address, result, size);
  is_correcting_usage = true;
  has_seen_user_time |= number != SYS_clock_gettime;
  return true;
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

// Needs a recent `read_cpu_timers`.
bool has_cpu_timer(void) {
  for (size_t index = 0; index < COUNT(timers); index++)
    if (remaining_ns(index) > 0) return true;
  return strstr(read_proc(process_id, "timers"), "ClockID: -") != NULL;
}

static int64_t home_peak_kb(void) { return proc_field(process_id, "status", "\nVmHWM:"); }

// Returns true if the kernel's figures would not do even after a repayment. It only estimates the user's part of the
// CPU time, which could thus go back, and it does not know how large the program has been away.
bool needs_lasting_correction(void) { return has_seen_user_time || peak_kb > home_peak_kb(); }

bool is_cpu_timer_due(int64_t used_ns) {
  for (size_t index = 0; index < COUNT(timers); index++)
    if (remaining_ns(index) > 0 && remaining_ns(index) < used_ns + TIMER_MARGIN * (int64_t)thread_count) return true;
  return false;
}

// Shortens the timers of the frozen original by the CPU time of a stay.
static void advance_cpu_timers(void) {
  for (size_t index = 0; index < COUNT(timers); index++) {
    if (stay.cpu_ns == 0 || remaining_ns(index) == 0) continue;
    int64_t left = MAX(remaining_ns(index) - stay.cpu_ns, 1000);
    struct itimerval timer = {timers[index].it_interval, {left / SECOND, left % SECOND / 1000}};
    uint64_t scratch = MUST_INJECT(threads, mmap, 0, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);
    write_memory(scratch, &timer, sizeof timer);
    MUST_INJECT(threads, setitimer, timer_kinds[index], scratch, 0);
    MUST_INJECT(threads, munmap, scratch, PAGE);
  }
}

void account_stay(void) {
  advance_cpu_timers();
  away_ns += stay.cpu_ns;
  stay.cpu_ns = 0;
  if (stay.has_left && stay.peak_kb > home_peak_kb() + PEAK_TOLERANCE_KB) peak_kb = MAX(peak_kb, stay.peak_kb);
  stay.peak_kb = 0;
  is_correcting_usage |= stay.has_left;
  EACH_THREAD(thread) {
    thread->away_ns += thread->stay_ns;
    thread->stay_ns = 0;
  }
}
