// Steps that cause signals: faults, queued signals, and timers that interrupt the main thread anywhere.
#include "steps.h"

#include <setjmp.h>
#include <sys/eventfd.h>
#include <sys/time.h>

static sigjmp_buf after_fault;
static volatile uint8_t *volatile probed;
static volatile uint64_t queued_sum, ticks;
static volatile bool is_ticking;
static int tick_counter;

static void set_timer(long microseconds) {
  REQUIRE(setitimer(ITIMER_REAL, &(struct itimerval){.it_value.tv_usec = microseconds}, NULL) == 0);
}

static void handle(int signal, siginfo_t *info, void *context) {
  (void)context;
  if (signal == SIGSEGV) {
    REQUIRE(probed != NULL && info->si_addr == probed);
    siglongjmp(after_fault, 1);
  } else if (signal == SIGALRM) {
    REQUIRE(eventfd_write(tick_counter, 1) == 0);
    // A periodic timer could leave a slow machine no time for anything else.
    if (++ticks % 8 != 0 && is_ticking) set_timer(3000);
  } else {
    queued_sum = mixed(queued_sum + info->si_value.sival_int);
  }
}

void prepare_signals(void) {
  static uint8_t stack[32 * PAGE];
  REQUIRE(sigaltstack(&(stack_t){.ss_sp = stack, .ss_size = sizeof stack}, NULL) == 0);
  REQUIRE((tick_counter = eventfd(0, EFD_NONBLOCK)) >= 0);
  const int signals[] = {SIGSEGV, SIGALRM, SIGRTMIN};
  for (size_t index = 0; index < COUNT(signals); index++) {
    struct sigaction action = {.sa_sigaction = handle, .sa_flags = SA_SIGINFO | SA_RESTART};
    if (below(2)) action.sa_flags |= SA_ONSTACK;
    REQUIRE(sigaction(signals[index], &action, NULL) == 0);
  }
}

bool faults(volatile uint8_t *address, bool writes) {
  probed = address;
  if (sigsetjmp(after_fault, true) != 0) return true;
  if (writes) *probed += 1;
  else digest(*probed);
  return false;
}

void digest_queued_signals(void) { digest(queued_sum); }

// The other threads block this signal, so the handler has run when sigqueue returns, unless it is blocked here too.
void queue_signal(void) {
  REQUIRE(sigqueue(getpid(), SIGRTMIN, (union sigval){.sival_int = below(1000)}) == 0);
  digest(queued_sum);
}

void toggle_mask(void) {
  sigset_t set, before;
  sigemptyset(&set);
  sigaddset(&set, SIGRTMIN);
  REQUIRE(sigprocmask(below(2) ? SIG_BLOCK : SIG_UNBLOCK, &set, &before) == 0);
  digest(sigismember(&before, SIGRTMIN));
  digest(queued_sum);
}

void start_ticks(void) {
  is_ticking = true;
  set_timer(1 + below(2000));
}

// The kernel and the program's memory must agree on how often the handler ran.
void stop_ticks(void) {
  if (!is_ticking) return;
  is_ticking = false;
  set_timer(0);
  eventfd_t counted = 0;
  REQUIRE(eventfd_read(tick_counter, &counted) == 0 || errno == EAGAIN);
  REQUIRE(counted == ticks);
  ticks = 0;
}

// The signal interrupts a loop whose integer and floating-point registers must stay in step.
void await_timer(void) {
  stop_ticks();
  start_ticks();
  double twice = 0;
  uint64_t count = 0;
  for (; ticks == 0; count++) twice += 2;
  REQUIRE(twice == 2.0 * count);
  stop_ticks();
}
