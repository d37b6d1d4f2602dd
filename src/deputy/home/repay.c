// Lets the threads of the frozen original spin, until its kernel has counted the CPU time that they have used away.
#include "repay.h"
#include "../linux.h"
#include "../memory.h"
#include "cpu-time.h"
#include "inspect.h"

// This much time away is repaid at the return. It exceeds that of a trial which ends at an early reading.
#define MAX_AT_RETURN (150 * MILLISECOND)
// More time away than this is never repaid.
#define MAX_REPAID (3 * SECOND)
// The pause may be this many times as long as the time away, since the process may have to share its CPU.
#define MAX_SLOWDOWN 4
#define MIN_PAUSE (2 * SECOND)
// The rounds of the loop between two readings of the clock. A round takes about a nanosecond.
#define MIN_ROUNDS 100000
#define MAX_ROUNDS 2000000

// `1: dec %rdi; jnz 1b; syscall`, which serves as the gadget.
static const uint8_t loop[] = {0x48, 0xff, 0xcf, 0x75, 0xfb, 0x0f, 0x05};

// The tracer's own CPU time at the return or the last repayment, and what tracing may cost it until the next.
static int64_t tracer_began_ns, max_tracing_ns;

static void start_counting_cost(void) {
  tracer_began_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID);
  max_tracing_ns = MAX(away_ns, MAX_AT_RETURN);
}

// Returns what all deputies of this process have repaid. The agent reads that file too.
int64_t repaid_ns(void) {
  long milliseconds = 0;
  FILE *file = fopen("repaid", "re");
  if (file != NULL && fscanf(file, "%ld", &milliseconds) != 1) milliseconds = 0;
  if (file != NULL) fclose(file);
  return milliseconds * MILLISECOND;
}

// Returns the part of `debt_ns` that is left at the deadline.
static int64_t spin(const Thread *thread, int64_t debt_ns, int64_t deadline) {
  int64_t goal_ns = clock_ns(PROCESS_CPU_CLOCK(process_id)) + debt_ns;
  while (debt_ns > 0 && clock_ns(CLOCK_MONOTONIC) < deadline) {
    INJECT(thread, getpid, MIN(MAX(debt_ns, MIN_ROUNDS), MAX_ROUNDS));
    debt_ns = goal_ns - clock_ns(PROCESS_CPU_CLOCK(process_id));
  }
  return MAX(debt_ns, 0);
}

// Returns the time away of the threads that have exited.
static int64_t ownerless_ns(void) {
  int64_t rest_ns = away_ns;
  EACH_THREAD(thread) rest_ns -= thread->away_ns;
  return MAX(rest_ns, 0);
}

static void spin_all_threads(void) {
  int64_t deadline = clock_ns(CLOCK_MONOTONIC) + MAX(MAX_SLOWDOWN * away_ns, MIN_PAUSE);
  int64_t left_ns = spin(threads, ownerless_ns(), deadline);
  EACH_THREAD(thread) {
    thread->away_ns = spin(thread, thread->away_ns, deadline);
    left_ns += thread->away_ns;
  }
  int64_t total_ns = repaid_ns() + MAX(away_ns - left_ns, 0);
  write_state("repaid", "%lld\n", (total_ns + MILLISECOND - 1) / MILLISECOND);
  away_ns = left_ns;
  is_correcting_usage = left_ns > 0;
  start_counting_cost();
}

// The main thread spins for those that have exited, which its own clock must not notice much.
static bool can_repay(void) {
  EACH_THREAD(thread) {
    if (why_thread_takes_no_calls(thread) != NULL) return false;
  }
  return ownerless_ns() <= MAX_AT_RETURN && !needs_lasting_correction();
}

// The process must be frozen. It stays traced if it cannot repay all, or if a timer of CPU time would fire early.
void repay(void) {
  if (!can_repay()) return;
  long page = INJECT(threads, mmap, 0, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);
  if (page < 0) return;
  read_cpu_timers(page);
  write_memory(page, loop, sizeof loop);
  if (!has_cpu_timer() && INJECT(threads, mprotect, page, PAGE, PROT_READ | PROT_EXEC) == 0) {
    uint64_t plain_gadget = gadget;
    gadget = page;
    spin_all_threads();
    gadget = plain_gadget;
  }
  MUST_INJECT(threads, munmap, page, PAGE);
}

void repay_at_return(void) {
  if (is_correcting_usage && away_ns <= MAX_AT_RETURN) repay();
  start_counting_cost();
}

// Returns true if following the process at home has cost its tracer as much as repaying would. If the process
// then cannot repay, it is due again at twice the cost.
bool is_repayment_due(void) {
  if (!is_correcting_usage || away_ns > MAX_REPAID) return false;
  int64_t tracing_ns = clock_ns(CLOCK_PROCESS_CPUTIME_ID) - tracer_began_ns;
  if (tracing_ns < max_tracing_ns) return false;
  max_tracing_ns = 2 * tracing_ns;
  return true;
}
