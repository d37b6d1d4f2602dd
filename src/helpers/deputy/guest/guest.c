// The guest side: lets the copy compute, and sends each thread home on a trip for whatever it cannot do here.
#include "guest.h"

#include <arpa/inet.h>
#include <linux/audit.h>

// A port is taken only until the home has connected, so these limit the simultaneous arrivals.
#define FIRST_PORT 4670
#define LAST_PORT 4679
#define ACCEPT_TIMEOUT_MS 30000
// Seconds until a silent home counts as lost. The home gives up first.
#define HOME_TIMEOUT 90
// A program that makes no system calls updates its original this often, which limits the work that a lost node costs.
#define CHECKPOINT_INTERVAL (10 * SECOND)
#define FORBIDDEN_CALL "it made a system call that the copy may not make"

Setup setup;
static Progress progress;
static bool is_recalled, may_take_files;
static int port;
static int64_t last_trip, file_ns;

static void report(void) {
  write_status("{\"port\":%d,\"pid\":%d,\"cpuMs\":%lld,\"overheadMs\":%lld,\"memory\":%lu,"
               "\"dataNode\":%d,\"dataBytes\":%lu,\"dataMs\":%lld,\"linkBytes\":%lu}\n",
               port, process_id, progress.cpu_ns / MILLISECOND, progress.overhead_ns / MILLISECOND, progress.memory,
               data_node, data_bytes, data_ns / MILLISECOND, link_bytes);
}

static void send_progress(void) {
  report_files();
  progress.cpu_ns = clock_ns(PROCESS_CPU_CLOCK(process_id));
  progress.memory =
      1024 * (proc_field(process_id, "status", "\nRssAnon:") + proc_field(process_id, "status", "\nVmSwap:"));
  link_send((Header){.type = MSG_PROGRESS, .size = sizeof progress}, &progress);
  report();
}

static void measure_cpu(Thread *thread) {
  thread->context.thread_cpu_ns = strtoll(read_proc(thread->tid, "schedstat"), NULL, 10);
  thread->context.process_cpu_ns = clock_ns(PROCESS_CPU_CLOCK(process_id));
}

static void travel(Thread *thread) {
  thread->state = TRAVELLING;
  thread->since = clock_ns(CLOCK_MONOTONIC);
}

static void start_trip(Thread *thread, TripKind kind) {
  const Registers *registers = &thread->context.registers;
  travel(thread);
  last_trip = thread->since;
  progress.trips++;
  thread->is_signalled = false;
  if (reads_cpu_clock(registers)) measure_cpu(thread);
  save_vectors(thread);
  report_files();
  send_written_memory(kind == TRIP_CALL ? registers : &(Registers){.orig_rax = -1});
  if (kind == TRIP_EXIT) lend_tid_address(thread);
  send_context(MSG_TRIP, thread, kind);
}

// At home, the program would spend as long on the file, so that is no overhead.
static bool answer_from_file(Registers *call) {
  if (!is_file_transfer(call)) return false;
  int64_t began = clock_ns(CLOCK_THREAD_CPUTIME_ID);
  if (!answer_file_call(call)) return false;
  file_ns += clock_ns(CLOCK_THREAD_CPUTIME_ID) - began;
  return true;
}

// Decides what a stopped thread does next, from the registers in its context.
static void proceed(Thread *thread) {
  Registers *registers = &thread->context.registers;
  if (is_recalled) {
    thread->state = HELD;
  } else if (thread->is_signalled) {
    start_trip(thread, TRIP_SIGNAL);
  } else if (is_in_call(registers) && !is_local_futex(registers) && !answer_call(thread, registers) &&
             !answer_memory_call(thread, registers) && !answer_from_file(registers)) {
    start_trip(thread, can_exit_alone(thread) ? TRIP_EXIT : TRIP_CALL);
  } else if (is_in_call(registers)) {
    Registers call = with_local_deadline(thread, *registers);
    thread->state = WAITING;
    aim_at_call(thread, SYS_futex, (uint64_t[6]){call.rdi, call.rsi, call.rdx, call.r10, call.r8, call.r9});
    trace(thread, PTRACE_CONT, 0, 0);
  } else if (is_inside_vdso(registers->rip)) {
    start_trip(thread, TRIP_INSTRUCTION);
  } else {
    thread->state = COMPUTING;
    set_registers(thread, rewound(*registers));
    trace(thread, PTRACE_CONT, 0, 0);
  }
}

static void evict(EvictReason reason) { link_send((Header){.type = MSG_EVICT, .value = reason}, NULL); }

static bool is_unloaded_file(uint64_t address) {
  const Region *region = region_at(address);
  uint8_t byte;
  return region != NULL && region->kind == REGION_FILE && (region->protection & PROT_READ) &&
         !copy_from_process(address, &byte, 1);
}

// Holds the thread until the program has come home, where it executes the same instruction again.
static void leave_call_to_home(Thread *thread) {
  Registers *registers = &thread->context.registers;
  registers->rax = registers->orig_rax;
  registers->orig_rax = -1;
  registers->rip -= SYSCALL_INSTRUCTION_BYTES;
  thread->state = HELD;
  evict(EVICT_CALL);
}

static void handle_call(Thread *thread, const siginfo_t *info) {
  Registers *registers = &thread->context.registers;
  // The kernel has already returned from a function of the vsyscall page.
  if ((uint64_t)info->si_call_addr >= USER_TOP) fail(FORBIDDEN_CALL);
  registers->rax = -ERESTARTNOINTR;
  if (info->si_arch != AUDIT_ARCH_X86_64 || (long)registers->orig_rax < 0) leave_call_to_home(thread);
  else proceed(thread);
}

// The original tries a faulting instruction: it works there, or faults there too.
static void handle_signal(Thread *thread, int signal) {
  Registers *registers = &thread->context.registers;
  siginfo_t info;
  trace(thread, PTRACE_GETSIGINFO, 0, (uint64_t)&info);
  if (is_filtered_call(&info)) return handle_call(thread, &info);
  if (signal == SIGSYS) fail("the copy got a SIGSYS, which may hide a system call");
  if (info.si_code <= 0) return proceed(thread);                        // sent by a process of this node
  if (signal == SIGTRAP && info.si_code == SI_KERNEL) registers->rip--; // int3
  if (is_recalled) return proceed(thread);
  if (signal == SIGSEGV && emulate_instruction(thread, registers))
    return (long)registers->orig_rax < 0 ? proceed(thread) : start_trip(thread, TRIP_VDSO);
  if (signal != SIGSEGV || !is_unloaded_file((uint64_t)info.si_addr)) return start_trip(thread, TRIP_INSTRUCTION);
  travel(thread);
  link_send((Header){.type = MSG_LOAD, .thread = thread - threads, .address = (uint64_t)info.si_addr}, NULL);
}

// The context keeps the call as the program made it, and only gets the result.
static void handle_futex_stop(Thread *thread, Stop stop) {
  Registers *call = &thread->context.registers;
  if (thread->state == IN_FUTEX) {
    call->rax = get_registers(thread).rax;
    *call = repeatable(*call);
    if ((long)call->rax == -EFAULT) leave_call_to_home(thread); // its timeout may lie in a file that is not loaded
    else proceed(thread);
  } else if (stop.kind == STOP_SECCOMP) {
    thread->state = IN_FUTEX;
    // Every stop consumes a pending interrupt.
    if (is_recalled || thread->is_signalled) trace(thread, PTRACE_INTERRUPT, 0, 0);
    trace(thread, PTRACE_SYSCALL, 0, 0);
  } else {
    proceed(thread);
  }
}

static bool has_pending_signal(const Thread *thread) {
  siginfo_t info;
  struct __ptrace_peeksiginfo_args first = {.nr = 1};
  return trace(thread, PTRACE_PEEKSIGINFO, (uint64_t)&first, (uint64_t)&info) > 0;
}

static void handle_stop(Thread *thread, Stop stop) {
  if (thread->state != COMPUTING) return handle_futex_stop(thread, stop);
  if (stop.kind == STOP_SECCOMP) fail(FORBIDDEN_CALL);
  // An interrupt is reported before a pending SIGSYS, whose call would seem to be finished.
  if (stop.kind != STOP_SIGNAL && has_pending_signal(thread)) return (void)trace(thread, PTRACE_CONT, 0, 0);
  thread->context.registers = repeatable(get_registers(thread));
  rewind_clock_code(&thread->context.registers);
  if (stop.kind == STOP_SIGNAL) handle_signal(thread, stop.signal);
  else proceed(thread);
}

static void interrupt(const Thread *thread) {
  if (thread->state != HELD && thread->state != TRAVELLING) trace(thread, PTRACE_INTERRUPT, 0, 0);
}

static Thread *returning_thread(const Message *message) {
  Thread *thread = thread_of(message);
  if (thread->state != TRAVELLING) fail("message %u names a thread that is not on a trip", message->header.type);
  return thread;
}

static void finish_load(Thread *thread, const Message *message) {
  const Header *header = &message->header;
  if (header->size == 0 && !is_recalled) return start_trip(thread, TRIP_INSTRUCTION);
  write_memory(header->address, message->data, header->size);
  MUST_INJECT(thread, mprotect, header->address, header->size, header->value);
  proceed(thread);
}

static void finish_trip(Thread *thread, const Message *message) {
  receive_context(thread, message);
  restore_vectors(thread);
  progress.overhead_ns += MAX(clock_ns(CLOCK_MONOTONIC) - thread->since - MAX(thread->context.blocked_ns, 0), 0);
  proceed(thread);
}

static void handle_message(const Message *message) {
  const Header *header = &message->header;
  switch (header->type) {
  case MSG_CLOCKS:
    return receive_clocks(message);
  case MSG_RESUME:
    return finish_trip(returning_thread(message), message);
  case MSG_EXITED: // the copy's thread stays stopped
    returning_thread(message)->tid = 0;
    return;
  case MSG_LOADED:
    return finish_load(returning_thread(message), message);
  case MSG_MAP:
    return repeat_memory_call(returning_thread(message), message);
  case MSG_ALLOW:
    memory_allowance = header->value;
    return;
  case MSG_PAGES:
    return receive_pages(message, true);
  case MSG_CHANGES:
    return apply_changes(message);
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
    thread_of(message)->is_signalled = true;
    return interrupt(thread_of(message));
  case MSG_RECALL:
    is_recalled = true;
    EACH_THREAD(thread) interrupt(thread);
    return;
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

static void accept_home(const char *own_address, const char *home_address) {
  char key[LINK_KEY_DIGITS];
  struct sockaddr_in address;
  socklen_t size = sizeof address;
  if (fread(key, sizeof key, 1, stdin) != 1) fail("standard input has no key");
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

static void build_copy(bool traps_cpuid) {
  bool has_first_thread = false;
  share_clock_offsets();
  for (Message message = link_wait(); message.header.type != MSG_START; message = link_wait()) {
    if (message.header.type == MSG_SETUP) {
      payload(&message, &setup, sizeof setup);
      components = own_components() & setup.components;
    } else if (message.header.type == MSG_REGIONS) {
      region_count = message.header.size / sizeof(Region);
      payload(&message, regions = resize(NULL, region_count * sizeof(Region)), region_count * sizeof(Region));
      create_copy(traps_cpuid);
      map_regions();
      link_send((Header){.type = MSG_READY, .value = components}, NULL);
    } else if (message.header.type == MSG_PAGES) {
      receive_pages(&message, false);
    } else if (message.header.type == MSG_THREAD) {
      Thread *thread = has_first_thread ? create_thread() : threads;
      has_first_thread = true;
      thread->home_tid = message.header.value;
      receive_context(thread, &message);
      restore_vectors(thread);
    } else {
      handle_message(&message);
    }
  }
  install_vdso();
  link_send((Header){.type = MSG_READY, .value = components}, NULL);
  start_tracking();
}

static bool are_all_held(void) {
  EACH_THREAD(thread) {
    if (thread->state != HELD) return false;
  }
  return true;
}

static void checkpoint_if_due(int64_t now) {
  if (now < last_trip + CHECKPOINT_INTERVAL || threads->state != COMPUTING) return;
  // An interrupt would restart the timeout of a futex.
  if (strstr(read_proc(process_id, "status"), "\nState:\tR") == NULL) return;
  last_trip = now;
  if (!is_checkpoint_affordable()) return;
  threads->is_signalled = true;
  interrupt(threads);
}

// Handling a stop costs the thread about as much again in context switches.
static void handle_stops(bool asks_kernel) {
  Stop stop;
  Thread *thread;
  // Bounded, so that a thread which keeps reading the clock or a file cannot keep the link waiting.
  for (int64_t deadline = clock_ns(CLOCK_MONOTONIC) + MILLISECOND; clock_ns(CLOCK_MONOTONIC) < deadline;) {
    if ((thread = next_stop(&stop, asks_kernel)) == NULL) return;
    int64_t began = clock_ns(CLOCK_THREAD_CPUTIME_ID) - file_ns;
    handle_stop(thread, stop);
    int64_t ended = clock_ns(CLOCK_THREAD_CPUTIME_ID) - file_ns;
    if (thread->state != TRAVELLING) progress.overhead_ns += 2 * (ended - began);
  }
  raise(SIGCHLD);
}

static void serve(void) {
  int64_t tick = 0;
  last_trip = clock_ns(CLOCK_MONOTONIC);
  EACH_THREAD(thread) proceed(thread);
  for (Events events = {0};;) {
    Message message;
    if (events.terminate) evict(EVICT_REQUESTED);
    if (events.link) link_read();
    while (link_next(&message)) handle_message(&message);
    handle_stops(events.child);
    if (is_recalled && are_all_held()) {
      Thread *exiting = find_group_exit();
      if (exiting == NULL) return;
      send_progress();
      start_trip(exiting, TRIP_EXIT);
    }
    int64_t now = clock_ns(CLOCK_MONOTONIC);
    if (now >= tick) {
      send_progress();
      checkpoint_if_due(now);
      tick = now + TICK;
    }
    link_flush();
    events = wait_for_events(-1, link_has_input() ? 0 : tick - now);
  }
}

static void send_home(void) {
  send_progress();
  return_memory();
  EACH_THREAD(thread) {
    measure_cpu(thread);
    save_vectors(thread);
    send_context(MSG_RETURN, thread, 0);
  }
  link_send((Header){.type = MSG_RETURNED}, NULL);
}

// The key arrives on standard input, and the port is printed on standard output.
int run_guest(const char *address, const char *home_address, bool traps_cpuid, bool takes_files) {
  static bool is_connected;
  may_take_files = takes_files;
  if (setjmp(on_failure) == 0) {
    watch_signals();
    accept_home(address, home_address);
    is_connected = true;
    build_copy(traps_cpuid);
    serve();
    send_home();
  } else if (is_connected) {
    if (has_ended) strcpy(failure, "the copy was killed, perhaps for lack of memory");
    link_discard_queued();
    link_send((Header){.type = MSG_FAILED, .size = strlen(failure)}, failure);
  } else {
    fprintf(stderr, "farm-deputy: %s\n", failure);
    return 1;
  }
  // Waits for the home to close. Closing with unread input would reset the connection, and lose the last frames.
  if (setjmp(on_failure) != 0) return 0;
  for (;;) link_wait();
}
