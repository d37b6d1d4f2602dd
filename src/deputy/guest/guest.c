// The guest side: builds the copy, serves its threads and its home's messages, and returns it.
#include "guest.h"
#include "../buffers.h"
#include "../cpu/watch.h"
#include "../events.h"
#include "../link.h"
#include "../registers.h"
#include "../twins.h"
#include "anonymous.h"
#include "checkpoint.h"
#include "copy.h"
#include "exit.h"
#include "files.h"
#include "lend.h"
#include "local.h"
#include "mapped-files.h"
#include "record.h"
#include "replay.h"
#include "schedule.h"
#include "siblings.h"
#include "state.h"
#include "threads.h"
#include "usage.h"
#include "vdso.h"

#include <arpa/inet.h>

// A port is taken only until the home has connected, so these limit the simultaneous arrivals.
#define FIRST_PORT 4670
#define LAST_PORT 4679
#define ACCEPT_TIMEOUT_MS 30000
// Seconds until a silent home counts as lost. The home gives up first.
#define HOME_TIMEOUT 90

static bool may_take_files;
static int port;
static const char *home_address = "";

static void report(void) {
  write_state("status",
              "{\"port\":%d,\"pid\":%d,\"cpuMs\":%lld,\"overheadMs\":%lld,\"memory\":%lu,"
              "\"dataNode\":%d,\"dataBytes\":%lu,\"dataMs\":%lld,\"linkBytes\":%lu}\n",
              port, process_id, guest.progress.cpu_ns / MILLISECOND, guest.progress.overhead_ns / MILLISECOND,
              guest.progress.memory, guest.data_node, guest.data_bytes, guest.data_ns / MILLISECOND, link_bytes);
}

static void send_progress(void) {
  if (is_link_local) return; // a replay only repeats what has been counted
  report_files();
  guest.progress.clock_ns = home_monotonic();
  measure_progress();
  guest.progress.memory =
      1024 * (proc_field(process_id, "status", "\nRssAnon:") + proc_field(process_id, "status", "\nVmSwap:"));
  link_send((Header){.type = MSG_PROGRESS, .size = sizeof guest.progress}, &guest.progress);
  report();
}

static Thread *thread_in(GuestState state, const Message *message) {
  Thread *thread = thread_of(message);
  if (thread->state != (int)state) fail("message %u names a thread that does not wait for it", message->header.type);
  return thread;
}

static void handle_message(const Message *message) {
  const Header *header = &message->header;
  if (is_logged(header->type)) note_input(header);
  switch (header->type) {
  case MSG_CLOCKS:
    guest.home_spare_bytes = header->value;
    return receive_clocks(message);
  case MSG_RESUME:
    end_hold();
    return finish_trip(thread_in(TRAVELLING, message), message);
  case MSG_EXITED: // the copy's thread stays stopped
    thread_in(TRAVELLING, message)->tid = 0;
    return;
  case MSG_REGION:
    return receive_region(thread_in(TRAVELLING, message), message);
  case MSG_SOURCE:
    if (!may_take_files) fail("this node takes no files");
    // fall through
  case MSG_LOADED:
    return finish_load(thread_in(LOADING, message), message);
  case MSG_EXAMINED:
    return finish_examination(thread_in(LOADING, message), message);
  case MSG_MAP:
    return repeat_memory_call(thread_in(TRAVELLING, message), message);
  case MSG_ALLOW:
    guest.memory_allowance = header->value;
    return;
  case MSG_CHANGES:
    return apply_changes(message);
  case MSG_BYTES:
    return receive_bytes(message);
  case MSG_VECTORS:
    return send_context(MSG_VECTORS, thread_in(TRAVELLING, message), 0);
  case MSG_FETCH:
    return lend(header->address, header->value);
  case MSG_FORGET:
    return forget_twins(header->address, header->value);
  case MSG_DELEGATE:
  case MSG_REVOKE:
  case MSG_POSITION:
    if (!may_take_files) fail("this node takes no files");
    return handle_file_message(message);
  case MSG_SIGNAL:
    return signal_thread(thread_of(message), header->value != 0);
  case MSG_RECALL:
    return recall_threads();
  default:
    fail("message %u is unexpected", header->type);
  }
}

static int listen_on_free_port(const char *own_address) {
  struct sockaddr_in address = {.sin_family = AF_INET};
  if (inet_pton(AF_INET, own_address, &address.sin_addr) != 1) fail("%s is no address", own_address);
  for (port = FIRST_PORT; port <= LAST_PORT; port++) {
    int listener = check(socket(AF_INET, SOCK_STREAM, 0), "socket");
    check(setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)), "setsockopt");
    address.sin_port = htons(port);
    if (bind(listener, (struct sockaddr *)&address, sizeof address) == 0 && listen(listener, 1) == 0) return listener;
    if (errno != EADDRINUSE) check(-1, "bind");
    close(listener);
  }
  fail("TCP ports %d to %d are all in use", FIRST_PORT, LAST_PORT);
}

static void accept_home(const char *own_address, const char *key) {
  struct sockaddr_in address;
  socklen_t size = sizeof address;
  int listener = listen_on_free_port(own_address);
  report();
  printf("%d\n", port);
  fflush(stdout);
  if (poll(&(struct pollfd){listener, POLLIN, 0}, 1, ACCEPT_TIMEOUT_MS) != 1) fail("the home node does not connect");
  int connection = check(accept(listener, (struct sockaddr *)&address, &size), "accept");
  close(listener);
  if (address.sin_addr.s_addr != inet_addr(home_address)) fail("%s is not the home node", inet_ntoa(address.sin_addr));
  link_open(connection, key, false);
  link_set_timeout(HOME_TIMEOUT);
}

static Region *receive_regions(const Message *message, size_t *count) {
  *count = message->header.size / sizeof(Region);
  Region *received = resize(NULL, *count * sizeof(Region));
  payload(message, received, *count * sizeof(Region));
  return received;
}

static void send_ready(void) {
  Ready ready = {components, guest.traps_cpuid && guest.setup.cpu_model == cpu_model()};
  link_send((Header){.type = MSG_READY, .size = sizeof ready}, &ready);
}

// Builds the copy from the original or, for a replay, from a checkpoint.
static void build_copy(void) {
  share_clock_pages();
  for (Message message = link_wait(); message.header.type != MSG_START; message = link_wait()) {
    switch (message.header.type) {
    case MSG_SETUP:
      payload(&message, &guest.setup, sizeof guest.setup);
      components = own_components() & guest.setup.components;
      allow_stack(guest.setup.stack_limit);
      break;
    case MSG_REGIONS:
      if (process_id != 0) fail("the regions arrive twice");
      regions = receive_regions(&message, &region_count);
      if (!is_link_local) start_watching(&guest.setup.traits, guest.traps_cpuid);
      create_copy();
      break;
    case MSG_LAYOUT: {
      size_t count;
      Region *layout = receive_regions(&message, &count);
      map_regions(layout, count);
      free(layout);
      send_ready();
      break;
    }
    case MSG_INHERITED:
      copy_from_sibling(home_address, &message);
      break;
    case MSG_CLOCKS:
      handle_message(&message);
      break;
    case MSG_EXPECTED:
    case MSG_ANSWERS:
      expect_in_replay(&message);
      break;
    default:
      restore_from(&message);
    }
  }
  finish_inherited();
  install_vdso();
  send_ready();
}

static void handle_messages(void) {
  Message message;
  while (link_next(&message))
    if (!is_link_local || !defer_for_replay(&message)) handle_message(&message);
  while (is_link_local && next_replayed_input(&message)) handle_message(&message);
  if (link_error[0] != '\0') fail("%s", link_error);
}

// Returns when all threads are held for the way home.
static void serve(void) {
  int64_t tick = 0;
  lend(guest.setup.command_line.start, guest.setup.command_line.end - guest.setup.command_line.start);
  if (!guest.is_holding) start_held_threads();
  for (Events events = {0};;) {
    if (events.terminate && !is_link_local) evict(EVICT_REQUESTED);
    if (events.link) link_read();
    handle_stops(events.child);
    handle_messages();
    int64_t now = clock_ns(CLOCK_MONOTONIC);
    if (now >= tick) {
      send_progress();
      check_replay_progress();
      tick = now + TICK;
    }
    int64_t due = tend_protection(now);
    if (guest.is_recalled && are_all_held()) return;
    link_flush();
    events = wait_for_events(-1, link_has_input() || has_deferred_stop() ? 0 : MIN(tick, due) - now);
  }
}

// The registers go in one frame, so the home gets all of them or none.
static void send_home(void) {
  Thread *exiting = find_group_exit();
  send_progress();
  if (exiting != NULL) {
    stop_recording();
    return send_context(MSG_TRIP, exiting, TRIP_EXIT);
  }
  report_break(threads, false);
  threads->context.peak_kb = proc_field(process_id, "status", "\nVmHWM:");
  if (!try_checkpoint()) return_memory();
  EACH_THREAD(thread) {
    thread->context.thread_cpu_ns = thread_cpu_ns(thread);
    save_vectors(thread);
    send_context(MSG_RETURN, thread, 0);
  }
  link_send((Header){.type = MSG_RETURNED}, NULL);
}

static int run_stay(void) {
  if (setjmp(on_failure) == 0) {
    int64_t began = clock_ns(CLOCK_MONOTONIC);
    build_copy();
    start_protection(clock_ns(CLOCK_MONOTONIC) - began - guest.sibling_ns);
    if (is_link_local) start_replay();
    serve();
    send_home();
  } else {
    if (has_ended) strcpy(failure, "the copy was killed, perhaps for lack of memory");
    link_discard_queued();
    link_send((Header){.type = MSG_FAILED, .size = strlen(failure)}, failure);
  }
  // Waits for the home to close. Closing with unread input would reset the connection, and lose the last frames.
  if (setjmp(on_failure) != 0) return 0;
  for (;;) link_wait();
}

// Reads no further, since a replay's link follows the key.
static const char *read_key(void) {
  static char key[LINK_KEY_DIGITS];
  setvbuf(stdin, NULL, _IONBF, 0);
  if (fread(key, sizeof key, 1, stdin) != 1) fail("standard input has no key");
  return key;
}

static int print_failure(void) {
  fprintf(stderr, "farm-deputy: %s\n", failure);
  return 1;
}

// The key arrives on standard input, and the port is printed on standard output.
int run_guest(const char *address, const char *home, bool can_trap_cpuid, bool takes_files) {
  home_address = home;
  guest.traps_cpuid = can_trap_cpuid;
  may_take_files = takes_files;
  if (setjmp(on_failure) != 0) return print_failure();
  watch_signals();
  accept_home(address, read_key());
  return run_stay();
}

// Takes the place of a lost node, at home. Standard input is a socket to the home side.
int run_replay(bool can_trap_cpuid) {
  guest.traps_cpuid = can_trap_cpuid;
  is_link_local = true;
  if (setjmp(on_failure) != 0) return print_failure();
  watch_signals();
  link_open(STDIN_FILENO, read_key(), false);
  return run_stay();
}
