// Builds a copy: on the other node from the frozen original, or at home from the checkpoint once that node is lost.
#include "depart.h"
#include "../memory.h"
#include "../registers.h"
#include "clocks.h"
#include "confine.h"
#include "cpu-time.h"
#include "exit.h"
#include "file-locks.h"
#include "freeze.h"
#include "inspect.h"
#include "log.h"
#include "memory/image.h"
#include "memory/inherited.h"
#include "memory/mappings.h"
#include "memory/pages.h"
#include "memory/shelf.h"
#include "memory/spare-memory.h"
#include "memory/userfault.h"
#include "memory/vacate.h"
#include "recall.h"
#include "replies.h"
#include "stay.h"
#include "waits.h"

#include <arpa/inet.h>
#include <linux/rseq.h>

// One process's checkpoint may take this fraction of the spare memory, beyond what the original frees.
#define SURPLUS_DIVISOR 4
// Unless its user has asked for the move, that is also limited to this much, or half of the process's own memory.
#define HARMLESS_SURPLUS (64 * MEGABYTE)
// A replay runs on the same CPU model, but perhaps at a lower clock rate, and beside other work.
#define MAX_REPLAY_SLOWDOWN 10

static Setup setup;
static Ready ready;

static void connect_to_guest(void) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(stay.request.port)};
  if (inet_pton(AF_INET, stay.request.address, &address.sin_addr) != 1) fail("the request has an invalid address");
  link_socket = check(socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0), "socket");
  link_set_timeout(PROTECTED_TIMEOUT);
  check(connect(link_socket, (struct sockaddr *)&address, sizeof address), "the connection to the other node");
  link_open(link_socket, stay.request.key, true);
  link_minds_silence = true;
}

static void expect_ready(void) {
  Message message = expect_message(MSG_READY);
  payload(&message, &ready, sizeof ready);
  components &= ready.components;
}

static void send_empty_copy(void) {
  const Region *vdso = region_at(gadget);
  link_send((Header){.type = MSG_SETUP, .size = sizeof setup}, &setup);
  send_layout();
  expect_ready();
  send_pages(vdso->start, vdso->end, NULL);
}

static bool is_surplus_harmless(void) {
  uint64_t surplus = checkpoint_surplus();
  return surplus <= HARMLESS_SURPLUS || surplus <= own_bytes() / 2;
}

static void choose_protection(Protection wanted) {
  if (wanted != PROTECTION_NONE && !stay.request.is_asked && !is_surplus_harmless()) {
    stay.needs_consent = wanted == PROTECTION_REQUIRED;
    if (stay.needs_consent) fail("its protection would take much more memory at home than it does now");
    wanted = PROTECTION_NONE;
  }
  bool has_memory = wanted != PROTECTION_NONE && stay.spare_bytes > MIN_SPARE_BYTES &&
                    peak_surplus() <= stay.spare_bytes / SURPLUS_DIVISOR;
  protection = has_memory ? wanted : PROTECTION_NONE;
  stay.needs_consent = !has_memory && wanted == PROTECTION_REQUIRED;
  if (stay.needs_consent) fail(NO_MEMORY_FOR_CHECKPOINT);
}

// The tracer holds the process's memory, so the OOM killer must judge it alike, and not spare it as the agent.
static void copy_oom_adjustment(void) {
  const char *value = read_proc(process_id, "oom_score_adj");
  int own = open_proc(getpid(), "oom_score_adj", O_WRONLY);
  ssize_t count = write(own, value, strlen(value));
  close(own);
  check(count, "oom_score_adj");
}

// Prepares the frozen original for a stay. A failure leaves it able to go on.
static void prepare_original(void) {
  // The kernel would write to this area before every injected call, even if its page is missing.
  EACH_THREAD(thread) {
    const struct __ptrace_rseq_configuration *area = &thread->rseq;
    if (area->rseq_abi_pointer != 0)
      MUST_INJECT(thread, rseq, area->rseq_abi_pointer, area->rseq_abi_size, RSEQ_FLAG_UNREGISTER, area->signature);
  }
  keep_lent(setup.command_line);
  long locked_kb = proc_field(process_id, "status", "\nVmLck:");
  uint64_t scratch = MUST_INJECT(threads, mmap, 0, PAGE, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1);
  obtain_userfault(scratch);
  read_cpu_timers(scratch);
  read_exit_addresses(scratch);
  prepare_mappings(locked_kb);
  MUST_INJECT(threads, munmap, scratch, PAGE);
  if (is_cpu_timer_due(2 * TICK)) fail("a timer of its CPU time is about to fire");
  if (userfault < 0) fail("it cannot get a userfaultfd: too many open files, or no such device");
  enable_userfault(userfault, false);
}

static void save_threads(void) {
  EACH_THREAD(thread) {
    if (!save_vectors(thread)) {
      components = own_components();
      save_vectors(thread);
      stay.reason_code = REASON_INSTRUCTION;
      fail("it uses vector registers that the other CPU lacks");
    }
    thread->context.cpu = first_cpu(thread);
    log_thread(thread);
  }
}

// After a failure in here, `cancel_departure` leaves a program that can go on.
void depart(uint64_t start_ticks, long sealed_user) {
  components = own_components();
  connect_to_guest();
  measure_spare_memory();
  send_clocks();
  if (stat_field(22) != start_ticks) fail("it ended");
  if (stay.request.is_trial && has_wait_of_unknown_age())
    fail("one of its threads is in a wait whose timeout a move would begin again");
  stay.frozen_at = clock_ns(CLOCK_MONOTONIC);
  freeze();
  open_memory();
  read_regions();
  check_movable();
  if (stay.request.avoids_locks && holds_file_lock()) {
    stay.reason_code = REASON_FILE_LOCK;
    fail("it holds a file lock");
  }
  if (sealed_user != ANY_USER) check_rights(sealed_user);
  setup = describe_process();
  allow_stack(setup.stack_limit);
  prepare_original();
  check_robust_mutexes();
  reserve_shelf();
  if (!has_room_for_stack()) fail(NEAR_MEMORY_LIMIT);
  choose_protection(stay.request.protection);
  if (protection != PROTECTION_NONE) copy_oom_adjustment();
  start_log();
  setup.protection = protection;
  setup.is_asked = stay.request.is_asked;
  setup.max_log_bytes = stay.max_log_bytes;
  send_empty_copy();
  save_threads();
  if (sealed_user != ANY_USER) forbid_new_privileges();
  send_memory();
  send_state_and_log();
  expect_ready();
}

// The guest side becomes a grandchild, since this process takes the end of any child for that of the original.
static void start_local_guest(const char *key) {
  int sockets[2];
  check(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, sockets), "socketpair");
  check(write(sockets[0], key, LINK_KEY_DIGITS), "the key for the replay");
  pid_t child = check(fork(), "fork");
  if (child == 0) {
    if (fork() == 0 && dup2(sockets[1], STDIN_FILENO) == STDIN_FILENO)
      execl("/proc/self/exe", "farm-deputy", "replay", ready.replay_traps_cpuid ? "trap-cpuid" : "keep-cpuid", NULL);
    _exit(0); // a failure closes the socket, which `link_open` reports
  }
  check(waitpid(child, NULL, 0), "waitpid");
  close(sockets[1]);
  link_open(sockets[0], key, true);
}

static void send_image_pages(const Message *pages) { link_send_bulk(pages->header, pages->data); }

// Replaces the lost guest by one at home, which replays the log and then returns the process. Trips go on meanwhile.
void replace_guest(void) {
  link_close();
  is_link_local = true;
  take_turn_to_replay();
  start_local_guest(stay.request.key);
  setup.protection = PROTECTION_NONE;
  setup.components = components;
  setup.max_replay_ns = MAX_REPLAY_SLOWDOWN * (stay.cpu_ns + 10 * SECOND);
  send_empty_copy();
  image_drain(send_image_pages);
  send_state_and_log();
  end_log();
  expect_ready();
}
