// The deputy: sends a process to the node that the agent's request names, serves it there, and takes it back.
#include "home.h"

#include <arpa/inet.h>
#include <x86intrin.h>

// An idle thread is parked after this long, which delays a signal by as much. Parking costs three ptrace stops.
#define PARK_DELAY (10 * MILLISECOND)
// Seconds until a silent node counts as lost. A program that would die of it is worth a longer wait.
#define MIRRORED_TIMEOUT 15
#define UNMIRRORED_TIMEOUT 60
#define MAX_JSON_INTEGER ((1UL << 53) - 1)

// The file `request`, which the agent writes.
typedef struct {
  char address[16], key[LINK_KEY_DIGITS + 1];
  int port, attempt, may_mirror;
  int64_t away_ms;
} Request;

OriginalState original;
bool is_recalling, is_link_lost;
static Request request;
static long sealed_user;
static Progress progress;
static bool has_left, has_returned;
static char reason[sizeof failure];

static void report(const char *phase) {
  write_status("{\"attempt\":%d,\"phase\":\"%s\",\"hasLeft\":%s,\"reason\":\"%s\",\"isNodeLost\":%s,"
               "\"isFollowed\":%s,\"isMirrored\":%s,\"cpuMs\":%lld,\"overheadMs\":%lld,\"trips\":%lu,\"memory\":%lu,"
               "\"delegatedBytes\":%lu}\n",
               request.attempt, phase, has_left ? "true" : "false", reason, is_link_lost ? "true" : "false",
               must_stay_attached() ? "true" : "false", is_mirrored ? "true" : "false", progress.cpu_ns / MILLISECOND,
               (progress.overhead_ns + fetch_ns) / MILLISECOND, progress.trips, progress.memory,
               MIN(delegated_bytes, MAX_JSON_INTEGER));
}

void recall(const char *why) {
  if (is_recalling) return;
  is_recalling = true;
  snprintf(reason, sizeof reason, "%s", why);
  link_send((Header){.type = MSG_RECALL}, NULL);
}

// Reads the monotonic clock last, so that the differences to it are never too large.
void send_clocks(void) {
  static Clocks first;
  Clocks now = {.tsc = __rdtsc()};
  now.realtime = clock_ns(CLOCK_REALTIME);
  now.boottime = clock_ns(CLOCK_BOOTTIME);
  now.coarse_realtime = clock_ns(CLOCK_REALTIME_COARSE);
  now.coarse_monotonic = clock_ns(CLOCK_MONOTONIC_COARSE);
  now.monotonic = clock_ns(CLOCK_MONOTONIC);
  if (first.monotonic == 0) first = now;
  else now.tsc_per_ns = (double)(now.tsc - first.tsc) / MAX(now.monotonic - first.monotonic, 1);
  link_send((Header){.type = MSG_CLOCKS, .size = sizeof now}, &now);
}

static bool take_request(void) {
  FILE *file = fopen("request", "re");
  if (file == NULL) return false;
  int count = fscanf(file, "%d %15s %d %128s %ld %d", &request.attempt, request.address, &request.port, request.key,
                     &request.away_ms, &request.may_mirror);
  read_common_directories(file);
  fclose(file);
  unlink("request");
  return count == 6;
}

static void connect_to_guest(void) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(request.port)};
  if (inet_pton(AF_INET, request.address, &address.sin_addr) != 1) fail("the request has an invalid address");
  link_socket = check(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), "socket");
  link_set_timeout(MIRRORED_TIMEOUT);
  check(connect(link_socket, (struct sockaddr *)&address, sizeof address), "the connection to the other node");
  link_open(link_socket, request.key, true);
}

static _Noreturn void fail_as_guest_says(const Message *message) {
  fail("the other node reports: %.*s", (int)MIN(message->header.size, 160), (const char *)message->data);
}

static void expect_ready(void) {
  Message message = link_wait();
  if (message.header.type != MSG_READY) fail_as_guest_says(&message);
  components &= message.header.value;
}

// Builds the copy. Any failure in here leaves a program that can go on.
static void depart(uint64_t start_ticks) {
  components = own_components();
  connect_to_guest();
  send_clocks();
  if (stat_field(22) != start_ticks) fail("it ended");
  freeze();
  open_memory();
  read_regions();
  check_movable();
  if (sealed_user != ANY_USER) check_rights(sealed_user);
  prepare_pages();
  Setup setup = describe_process();
  setup.is_mirrored = request.may_mirror;
  link_send((Header){.type = MSG_SETUP, .size = sizeof setup}, &setup);
  link_send((Header){.type = MSG_REGIONS, .size = region_count * sizeof(Region)}, regions);
  expect_ready();
  EACH_THREAD(thread) {
    if (!save_vectors(thread)) {
      components = own_components();
      save_vectors(thread);
      fail("it uses vector registers that the other CPU lacks");
    }
  }
  if (sealed_user != ANY_USER) forbid_new_privileges();
  send_memory();
  EACH_THREAD(thread) {
    thread->context.cpu = first_cpu(thread);
    send_context(MSG_THREAD, thread, thread->tid);
  }
  send_clocks();
  link_send((Header){.type = MSG_START}, NULL);
  expect_ready();
  has_left = true;
  report("away");
}

// The agent must be able to read these figures, whatever the other node sends.
static void receive_progress(const Message *message) {
  Progress sent;
  payload(message, &sent, sizeof sent);
  if (MIN(sent.cpu_ns, sent.overhead_ns) < 0 || sent.overhead_ns > INT64_MAX / 2 ||
      MAX(sent.memory, sent.trips) > MAX_JSON_INTEGER)
    fail("the other node reports impossible figures");
  progress = sent;
}

static void handle_message(const Message *message) {
  switch (message->header.type) {
  case MSG_TRIP:
    if (thread_of(message)->state > PARKED) fail("a thread began a trip twice");
    receive_context(thread_of(message), message);
    if (is_mirrored) original = ORIGINAL_CURRENT;
    // The program sees this CPU time, so it must count even if no further report arrives.
    progress.cpu_ns = MAX(progress.cpu_ns, thread_of(message)->context.process_cpu_ns);
    begin_trip(thread_of(message), message->header.value);
    break;
  case MSG_PROGRESS:
    receive_progress(message);
    if (is_cpu_timer_due(progress.cpu_ns)) recall("a timer of its CPU time is about to fire");
    report("away");
    break;
  case MSG_MAP:
    follow_memory_call(message);
    break;
  case MSG_USED:
    follow_file_use(message);
    break;
  case MSG_EVICT:
    recall(message->header.value == EVICT_CALL ? "it made a system call that only works at home"
                                               : "the other node evicted it");
    break;
  case MSG_RETURN:
    original = ORIGINAL_INCOMPLETE;
    receive_context(thread_of(message), message);
    thread_of(message)->away_ns += thread_of(message)->context.thread_cpu_ns;
    break;
  case MSG_RETURNED:
    original = ORIGINAL_CURRENT;
    has_returned = true;
    break;
  case MSG_FAILED:
    fail_as_guest_says(message);
  case MSG_UNMIRROR:
    link_set_timeout(UNMIRRORED_TIMEOUT);
    // fall through
  default:
    handle_page_message(message);
  }
}

// Parks idle threads, or ends blocking calls if the program is coming home. Returns when to do so again.
static int64_t tend_threads(int64_t now) {
  int64_t due = INT64_MAX;
  EACH_THREAD(thread) {
    bool is_idle = thread->state == IDLE && !thread->is_signalled && !is_recalling;
    if (is_idle && now >= thread->since + PARK_DELAY) park(thread);
    else if (is_idle) due = MIN(due, thread->since + PARK_DELAY);
    if (is_recalling && thread->state == CALLING) trace(thread, PTRACE_INTERRUPT, 0, 0);
  }
  if (saw_group_stop) recall("it was stopped");
  return due;
}

static void handle_stops(bool asks_kernel) {
  Stop stop;
  for (Thread *thread; (thread = next_stop(&stop, asks_kernel)) != NULL;) continue_trip(thread, stop);
}

static void serve(void) {
  int64_t tick = 0;
  for (Events events = {0};;) {
    Message message;
    if (events.terminate) recall("it was called home");
    if (events.other) serve_faults();
    if (events.link) link_read();
    while (!has_returned && link_next(&message)) handle_message(&message);
    if (has_returned) return;
    handle_stops(events.child);
    int64_t now = clock_ns(CLOCK_MONOTONIC);
    if (now >= tick) {
      notice_neighbours();
      send_clocks();
      tick = now + TICK;
    }
    int64_t due = MIN(tick, tend_threads(now));
    handle_stops(false);
    link_flush();
    events = wait_for_events(is_mirrored ? -1 : userfault, link_has_input() ? 0 : due - now);
  }
}

// Ends the trips that were under way when the copy was lost. Their results stay in the original.
static void end_trips(void) {
  is_recalling = true;
  for (bool is_busy = true; is_busy;) {
    handle_stops(true);
    tend_threads(0);
    is_busy = false;
    EACH_THREAD(thread) is_busy |= thread->state > PARKED;
    if (is_busy) wait_for_events(-1, PARK_DELAY);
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
  snprintf(reason, sizeof reason, "%s", failure);
  report(is_dying() ? "ended" : "lost");
  exit(has_ended ? 0 : 1);
}

// Runs one stay, from the request until the program runs at home again.
static void stay(uint64_t start_ticks) {
  away_ns = MAX(away_ns, request.away_ms * MILLISECOND);
  progress = (Progress){0};
  is_recalling = is_link_lost = is_mirrored = has_left = has_returned = false;
  reason[0] = '\0';
  fetch_ns = delegated_bytes = 0;
  if (setjmp(on_failure) == 0) {
    depart(start_ticks);
    serve();
  } else {
    if (has_ended || original == ORIGINAL_INCOMPLETE) give_up();
    snprintf(reason, sizeof reason, "%s", failure);
    is_link_lost = has_left;
  }
  if (setjmp(on_failure) != 0) give_up();
  if (is_link_lost) {
    close_if_open(&link_socket);
    end_trips();
  }
  link_close();
  end_delegations();
  forget_exited_threads();
  EACH_THREAD(thread) unpark(thread);
  close_if_open(&userfault);
  advance_cpu_timers(progress.cpu_ns);
  away_ns += progress.cpu_ns;
  release();
  report("home");
}

int run_home(pid_t pid, uint64_t start_ticks, long user) {
  process_id = pid;
  sealed_user = user;
  if (setjmp(on_failure) != 0) give_up();
  watch_signals();
  for (Events events = {.request = true};; events = wait_for_events(-1, 3600 * SECOND)) {
    if (events.request && take_request()) {
      stay(start_ticks);
      if (setjmp(on_failure) != 0) return 0; // the program has ended at home
    }
    if (must_stay_attached()) follow();
    if (!must_stay_attached()) return 0;
  }
}
