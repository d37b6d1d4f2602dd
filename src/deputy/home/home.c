// The deputy: sends a process to the node that the agent's request names, serves it there, and takes it back.
#include "home.h"
#include "../call-table.h"
#include "../cpu/traps.h"
#include "../events.h"
#include "../memory.h"
#include "../registers.h"
#include "clocks.h"
#include "cpu-time.h"
#include "delegate.h"
#include "depart.h"
#include "exit.h"
#include "freeze.h"
#include "log.h"
#include "memory/huge-pages.h"
#include "memory/inherited.h"
#include "memory/loads.h"
#include "memory/mappings.h"
#include "memory/pages.h"
#include "memory/shared-files.h"
#include "memory/spare-memory.h"
#include "memory/userfault.h"
#include "memory/vacate.h"
#include "park.h"
#include "recall.h"
#include "repay.h"
#include "replies.h"
#include "scratch.h"
#include "signals.h"
#include "status.h"
#include "stay.h"
#include "trip.h"
#include "waits.h"

// An idle thread is parked after this long, which delays a signal by as much. Parking costs three ptrace stops.
#define PARK_DELAY (10 * MILLISECOND)
// The last report of a lost node may have been this late.
#define REPORT_DELAY (50 * MILLISECOND)
#define NOT_PROTECTED "the other node does not protect it"

Stay stay = {.reason_code = ""};
static long sealed_user;

static bool take_request(Request *request) {
  FILE *file = fopen("request", "re");
  if (file == NULL) return false;
  unsigned wanted = 0;
  int count =
      fscanf(file, "%u %u %d %15s %d %128s %ld %u %u", &request->is_trial, &request->avoids_locks, &request->attempt,
             request->address, &request->port, request->key, &request->away_ms, &wanted, &request->is_asked);
  read_common_directories(file);
  fclose(file);
  unlink("request");
  request->protection = wanted;
  return count == 9 && wanted <= PROTECTION_REQUIRED;
}

static void receive_progress(const Message *message) {
  Progress sent;
  payload(message, &sent, sizeof sent);
  if (!can_report(&sent)) fail("the other node reports impossible figures");
  if (sent.delegated_bytes > stay.progress.delegated_bytes) check_delegated_files();
  stay.progress = sent;
  stay.cpu_ns = MAX(stay.cpu_ns, sent.cpu_ns);
  note_program_clock(sent.clock_ns);
}

static void accept_eviction(uint64_t why) {
  const char *const reasons[EVICT_REASONS] = {
      [EVICT_REQUESTED] = "the other node evicted it",
      [EVICT_CALL] = UNUSUAL_CALL,
      [EVICT_EXIT] = "it ended",
      [EVICT_MUTEX] = "it uses a robust mutex in shared memory",
      [EVICT_COST] = "the checkpoints that protect it took too much time",
  };
  if (why == EVICT_INSTRUCTION) return recall_for_cpu("it reached code that only the CPU of its home may execute");
  stay.needs_consent |= why == EVICT_COST;
  recall(reasons[why < EVICT_REASONS ? why : EVICT_REQUESTED]);
}

static void end_protection(void) {
  end_log();
  stay.is_protected = stay.is_exposed = link_minds_silence = false;
  link_set_timeout(UNPROTECTED_TIMEOUT);
}

static void handle_message(const Message *message) {
  if (protection != PROTECTION_NONE && log_message(message)) return;
  switch (message->header.type) {
  case MSG_TRIP:
    if (thread_of(message)->state > PARKED) fail("a thread began a trip twice");
    thread_of(message)->has_vectors = receive_context(thread_of(message), message);
    thread_of(message)->fault_address = message->header.address;
    note_usage(thread_of(message));
    begin_trip(thread_of(message), message->header.value);
    break;
  case MSG_LOAD:
    serve_load(message);
    break;
  case MSG_BYTES:
    fill_scratch(message);
    break;
  case MSG_VECTORS:
    receive_vectors(thread_of(message), message);
    break;
  case MSG_PROGRESS:
    receive_progress(message);
    if (is_cpu_timer_due(stay.progress.cpu_ns)) recall("a timer of its CPU time is about to fire");
    report("away");
    break;
  case MSG_MAP:
    follow_memory_call(message);
    break;
  case MSG_EXAMINE:
    send_trapped_page(message);
    break;
  case MSG_USED:
    follow_file_use(message);
    break;
  case MSG_EVICT:
    accept_eviction(message->header.value);
    break;
  case MSG_RETURN: {
    Thread *thread = thread_of(message);
    receive_context(thread, message);
    thread->stay_ns = MAX(thread->stay_ns, thread->context.thread_cpu_ns);
    stay.peak_kb = MAX(stay.peak_kb, thread->context.peak_kb);
    break;
  }
  case MSG_PAGES:
    restore_pages(message);
    break;
  case MSG_RETURNED:
    stay.has_returned = true;
    break;
  case MSG_FAILED:
    accept_failure(message);
    break;
  case MSG_UNPROTECTED:
    if (protection == PROTECTION_REQUIRED && !stay.is_exposed) link_abandon(NOT_PROTECTED);
    else end_protection();
    break;
  case MSG_EXPOSED:
    if (protection == PROTECTION_REQUIRED && !stay.is_asked_to_end) link_abandon(NOT_PROTECTED);
    else note_exposure(true);
    break;
  default:
    handle_page_message(message);
  }
}

// The shell learns of a stop once every thread has noticed it. That need not wait for the return.
static void join_group_stop(void) {
  recall("it was stopped");
  EACH_THREAD(thread) {
    if (thread->state != IDLE || thread->has_joined_stop) continue;
    thread->has_joined_stop = true;
    INJECT(thread, getpid, 0);
  }
}

// Parks idle threads, and ends blocking calls if they are overdue or the program is coming home. Returns when to do so
// again.
static int64_t tend_threads(int64_t now) {
  int64_t due = INT64_MAX;
  EACH_THREAD(thread) {
    bool is_idle = thread->state == IDLE && !thread->is_signalled && !stay.is_recalling;
    if (stay.is_protected && thread->state == IDLE && !is_idle) take_default_action(thread);
    if (is_idle && now >= thread->since + PARK_DELAY) park(thread);
    else if (is_idle) due = MIN(due, thread->since + PARK_DELAY);
    if (stay.is_recalling && thread->state == CALLING) trace(thread, PTRACE_INTERRUPT, 0, 0);
    int64_t deadline = end_overdue_wait(thread, now);
    due = MIN(due, deadline);
  }
  return due;
}

static void handle_stops(bool asks_kernel) {
  Stop stop;
  for (Thread *thread; (thread = next_stop(&stop, asks_kernel)) != NULL;) continue_trip(thread, stop);
}

static void recover(void) {
  if (protection == PROTECTION_NONE || stay.is_exposed) fail("%s", link_error);
  stay.is_recalling = stay.is_node_lost = true;
  strcpy(stay.reason, link_error);
  report("away");
  replace_guest();
}

static void serve(void) {
  int64_t tick = 0;
  for (Events events = {0};;) {
    Message message;
    if (events.terminate) recall("it was called home");
    if (events.other) serve_faults();
    if (events.link) link_read();
    while (!stay.has_returned && link_next(&message)) handle_message(&message);
    if (stay.has_returned) return;
    check_log_size();
    if (link_error[0] != '\0') recover();
    handle_stops(events.child);
    int64_t now = clock_ns(CLOCK_MONOTONIC);
    if (now >= tick) {
      link_read(); // notices silence
      notice_neighbours();
      check_shared_files();
      if (have_limits_changed()) recall(CHANGED_LIMIT);
      measure_spare_memory();
      send_clocks();
      tick = now + TICK;
    }
    int64_t due = tend_threads(now);
    if (saw_group_stop) join_group_stop();
    handle_stops(false);
    link_flush();
    events = wait_for_events(userfault, link_has_input() ? 0 : MIN(tick, due) - now);
  }
}

// A failed memory access may be the first sign that the process was killed.
static bool is_dying(void) {
  int status;
  usleep(50000);
  for (pid_t tid; !has_ended && (tid = waitpid(-1, &status, __WALL | WNOHANG)) != 0;)
    has_ended = tid < 0 || !WIFSTOPPED(status);
  return has_ended;
}

// Exits, which kills a process that is frozen or away, and detaches one that runs at home.
static _Noreturn void give_up(void) {
  bool has_replay_failed = !is_dying() && stay.is_node_lost;
  snprintf(stay.reason, sizeof stay.reason, "%s%.150s",
           has_replay_failed ? "its node was lost, and the replay failed: " : "", failure);
  report(has_ended ? "ended" : "lost");
  exit(has_ended ? 0 : 1);
}

// Serves the process from the moment that its copy is complete until it has its memory again.
static void stay_away(void) {
  stay.is_protected = protection != PROTECTION_NONE;
  note_program_clock(clock_ns(CLOCK_MONOTONIC));
  vacate_original();
  if (!stay.is_protected) end_protection();
  stay.departure_cpu_ns = home_cpu_ns() - stay.requested_cpu_ns;
  stay.frozen_ns = clock_ns(CLOCK_MONOTONIC) - stay.frozen_at;
  stay.frozen_at = 0;
  report("away");
  serve();
  EACH_THREAD(thread) unpark(thread);
  refill_original();
  wait_for_program_clock(stay.is_node_lost ? REPORT_DELAY : 0);
}

// Runs one stay, from the request until the program runs at home again.
static void run_stay(Request request, uint64_t start_ticks) {
  away_ns = MAX(away_ns, request.away_ms * MILLISECOND - repaid_ns());
  stay = (Stay){.request = request,
                .requested_at = clock_ns(CLOCK_MONOTONIC),
                .reason_code = "",
                .requested_cpu_ns = home_cpu_ns()};
  if (setjmp(on_failure) == 0) {
    depart(start_ticks, sealed_user);
    stay.has_left = true;
  } else {
    if (has_ended || holds_userfault_device) give_up();
    strcpy(stay.reason, failure);
  }
  if (setjmp(on_failure) != 0) give_up();
  if (stay.has_left) stay_away();
  else cancel_departure();
  if (stay.has_left || protection != PROTECTION_NONE) restore_huge_pages();
  end_log();
  end_delegations();
  release_unmapped_files();
  end_turn_to_replay();
  forget_exited_threads();
  stay.progress.cpu_ns = stay.cpu_ns;
  account_stay();
  if (stay.has_left) repay_at_return();
  release();
  link_close();
  if (stay.frozen_at != 0 && !stay.is_node_lost) stay.frozen_ns += clock_ns(CLOCK_MONOTONIC) - stay.frozen_at;
  report("home");
}

// Ends the overdue waits of a process that is followed at home. Returns how long the tracer may sleep.
static int64_t tend_waits(void) {
  int64_t now = clock_ns(CLOCK_MONOTONIC), due = now + 10 * SECOND;
  EACH_THREAD(thread) {
    int64_t deadline = end_overdue_wait(thread, now);
    due = MIN(due, deadline);
  }
  return due - now;
}

// Lets a process that is followed at home repay its time away. Returns false if it has ended.
static bool pause_to_repay(void) {
  if (setjmp(on_failure) == 0) {
    freeze();
    repay();
  }
  if (has_ended) return false;
  if (setjmp(on_failure) != 0) return false;
  release();
  return true;
}

// `user`: in a sealed farm, the only uid whose rights the other node may get. Otherwise it is ANY_USER.
int run_home(pid_t pid, uint64_t start_ticks, long user) {
  process_id = pid;
  sealed_user = user;
  if (setjmp(on_failure) != 0) give_up();
  watch_signals();
  for (Events events = {.request = true};; events = wait_for_events(-1, tend_waits())) {
    if (events.detach) detach();
    if (events.attach || events.request) attach_again();
    Request request;
    if (events.request && take_request(&request)) {
      run_stay(request, start_ticks);
      if (setjmp(on_failure) != 0) return 0; // the program has ended at home
    }
    if (must_stay_attached()) follow();
    if (is_attached() && is_repayment_due()) {
      if (!pause_to_repay()) return 0;
      if (setjmp(on_failure) != 0) return 0;
    }
    if (!must_stay_attached()) return 0;
  }
}
