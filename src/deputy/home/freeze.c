// Takes control of a process that runs at home, and gives it back. The tracer follows it there to keep its CPU clock
// right, or to complete a transfer or a timed wait that it has interrupted. Otherwise it exits, which detaches it.
#include "freeze.h"
#include "../registers.h"
#include "cpu-time.h"
#include "exit.h"
#include "signals.h"
#include "state.h"
#include "transfer.h"
#include "waits.h"

#include <dirent.h>
#include <sched.h>
#include <sys/prctl.h>

#define TRACE_OPTIONS (PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACECLONE | PTRACE_O_TRACEEXEC)
// A process that keeps starting threads is tried again later.
#define MAX_FREEZE_ROUNDS 100
// A thread that does nothing but read the clock is outside the vDSO at about every tenth stop.
#define MAX_VDSO_ROUNDS 200
#define VDSO_ROUND_US 100
// A thread gets a CPU within this time.
#define MAX_HEAD_START SECOND
#define HEAD_START_POLL_US 100

static bool is_detached;
// The program is about to be traced by one of its own, as LeakSanitizer and crash reporters do. Only one tracer can.
static bool wants_other_tracer;

// A wait is followed only in a process without other threads. Tracing would slow those, and change their signals.
bool must_stay_attached(void) {
  EACH_THREAD(thread) {
    if (thread->is_transferring) return true;
  }
  return is_correcting_usage || (thread_count == 1 && threads->wait.deadline != 0);
}

bool is_attached(void) { return !is_detached; }

static bool is_own_thread(pid_t tid) { return syscall(SYS_tgkill, process_id, tid, 0) == 0; }

// Ignores errors: a thread that is being killed reports its end next.
static void resume(const Thread *thread, int request, int signal) { ptrace(request, thread->tid, 0, signal); }

// The context has the program's call, and counts the bytes of all parts.
static void follow_transfer(Thread *thread, Stop stop, Registers part, bool must_end) {
  long more = part.rax;
  part = repeatable(part);
  if (stop.kind == STOP_EXIT && (more > 0 || is_in_call(&part))) {
    thread->context.registers.rax += MAX(more, 0);
    set_registers(thread, continue_transfer(thread));
  } else if (must_end || stop.kind == STOP_EXIT || (stop.kind == STOP_SIGNAL && has_handler(stop.signal))) {
    thread->is_transferring = false;
    set_registers(thread, thread->context.registers);
  }
}

// Lets the call go on that the tracer or an ignored signal has interrupted.
static void undo_interruption(Thread *thread, Registers call) {
  thread->context.registers = keep_deadline(thread, call);
  set_registers(thread, continue_transfer(thread));
}

static void follow_entry(Thread *thread, const Registers *call) {
  long number = call->orig_rax;
  int operation = call_argument(call, 0), flags = operation; // prctl(operation), clone(flags)
  wants_other_tracer |=
      (number == SYS_prctl && operation == PR_SET_PTRACER) || (number == SYS_clone && (flags & CLONE_UNTRACED));
  if (is_correcting_usage) shield_call(thread, call);
  note_call(thread);
}

// Ends a wait that is overdue. Any other EINTR stands, unless the next stop shows that no handler has caused it.
static void follow_wait(Thread *thread, const Registers *call) {
  Registers next = keep_deadline(thread, *call);
  if ((long)call->rax != -EINTR) return;
  if (is_in_call(&next)) thread->wait.has_failed = true;
  else set_registers(thread, next);
}

static void follow_exit(Thread *thread, const Registers *call) {
  if (has_stale_shield(thread)) undo_interruption(thread, *call);
  else follow_wait(thread, call);
  unblock_signals(thread);
  if (!is_correcting_usage) return;
  add_away_time(thread, call);
  if (call->orig_rax != SYS_rt_sigaction) return;
  read_dispositions();
  EACH_THREAD(other) {
    if (has_stale_shield(other)) resume(other, PTRACE_INTERRUPT, 0);
  }
}

static bool handle_event(int flags, bool is_freezing);

// Handles the events of a followed process meanwhile.
static void wait_for_main_to_take_signals(bool is_followed) {
  int64_t deadline = clock_ns(CLOCK_MONOTONIC) + MAX_HEAD_START;
  while (is_main_thread_signalled() && clock_ns(CLOCK_MONOTONIC) < deadline)
    if (!is_followed || !handle_event(WNOHANG, false)) usleep(HEAD_START_POLL_US);
}

// Leaves the signal that a worker has stopped with to the main thread, and lets the worker go on.
static void pass_signal_to_main(Thread *thread, int signal, bool is_freezing) {
  pid_t tid = thread->tid; // the table of threads may change
  bool is_stopped = requeue_signal(thread, signal).kind == STOP_GROUP;
  if (is_freezing) {
    resume(thread, PTRACE_INTERRUPT, 0);
  } else if (!is_stopped) {
    resume(threads, PTRACE_INTERRUPT, 0);
    wait_for_main_to_take_signals(true);
  }
  ptrace(is_stopped ? PTRACE_LISTEN : PTRACE_SYSCALL, tid, 0, 0);
}

static void handle_stop(Thread *thread, Stop stop, bool is_freezing) {
  Registers registers;
  if (stop.kind == STOP_NONE || ptrace(PTRACE_GETREGS, thread->tid, 0, &registers) < 0) return;
  bool is_trap = stop.kind == STOP_TRAP || stop.kind == STOP_GROUP;
  if (thread->is_transferring) {
    follow_transfer(thread, stop, registers, is_trap && is_freezing);
  } else if (stop.kind == STOP_ENTRY && !stop.is_foreign) {
    follow_entry(thread, &registers);
  } else if (stop.kind == STOP_EXIT && !stop.is_foreign) {
    follow_exit(thread, &registers);
  } else if (stop.kind == STOP_SIGNAL && has_taken_from_main(thread, stop.signal)) {
    undo_interruption(thread, registers);
    return pass_signal_to_main(thread, stop.signal, is_freezing);
  } else if (stop.kind == STOP_SIGNAL && has_handler(stop.signal)) {
    set_registers(thread, repeatable(registers));
    thread->wait = (Wait){0};
  } else if (stop.kind == STOP_SIGNAL || (stop.kind == STOP_TRAP && !is_freezing && (long)registers.rax == -EINTR)) {
    undo_interruption(thread, registers); // a tracee gets ignored signals too, and stops at SIGCONT
  }
  if (is_trap && is_freezing) {
    thread->state = IDLE;
    return;
  }
  if (is_freezing) resume(thread, PTRACE_INTERRUPT, 0); // every stop consumes a pending interrupt
  resume(thread, stop.kind == STOP_GROUP ? PTRACE_LISTEN : PTRACE_SYSCALL, stop.signal);
}

// Handles one event of the running process. Returns false if WNOHANG finds none.
static bool handle_event(int flags, bool is_freezing) {
  int status;
  pid_t tid = wait_for_thread(-1, &status, flags);
  if (tid == 0) return false;
  Stop stop = classify_stop(tid, status);
  Thread *thread = find_thread(tid);
  if (stop.kind == STOP_EXEC || (stop.kind == STOP_GONE && tid == process_id)) {
    has_ended = true;
    fail(stop.kind == STOP_EXEC ? "it executed another program" : "it ended");
  }
  if (stop.kind == STOP_GONE) {
    if (thread != NULL) *thread = threads[--thread_count];
  } else if (thread == NULL && (!is_own_thread(tid) || thread_count == MAX_THREADS)) {
    ptrace(PTRACE_DETACH, tid, 0, stop.signal);
  } else {
    handle_stop(thread == NULL ? add_thread(tid) : thread, stop, is_freezing);
  }
  return true;
}

// Returns the number of threads that were not traced yet.
static int seize_new_threads(void) {
  DIR *directory = fdopendir(open_proc(process_id, "task", O_RDONLY | O_DIRECTORY));
  if (directory == NULL) check(-1, "fdopendir");
  int count = 0;
  for (struct dirent *entry; (entry = readdir(directory)) != NULL;) {
    pid_t tid = atoi(entry->d_name);
    if (tid == 0 || find_thread(tid) != NULL) continue;
    count++;
    // Fails if the thread is ending, or is traced already since its creation.
    if (thread_count < MAX_THREADS && ptrace(PTRACE_SEIZE, tid, 0, TRACE_OPTIONS) == 0) add_thread(tid);
  }
  closedir(directory);
  return count;
}

static void stop_known_threads(void) {
  EACH_THREAD(thread) {
    if (thread->state == RUNNING) resume(thread, PTRACE_INTERRUPT, 0);
  }
  for (bool is_running = true; is_running;) {
    is_running = false;
    EACH_THREAD(thread) is_running |= thread->state == RUNNING;
    if (!handle_event(is_running ? 0 : WNOHANG, true)) return;
    is_running = true;
  }
}

// Lets go of a process that runs at home, for CRIU or another tracer. It stays traced if a transfer is incomplete.
void detach(void) {
  if (is_detached) return;
  bool is_transferring = false;
  saw_group_stop = false;
  stop_known_threads();
  EACH_THREAD(thread) {
    undo_interruption(thread, get_registers(thread));
    is_transferring |= thread->is_transferring;
  }
  is_detached = !is_transferring;
  EACH_THREAD(thread) {
    thread->state = RUNNING;
    if (is_detached) thread->wait = (Wait){0};
    resume(thread, is_detached ? PTRACE_DETACH : saw_group_stop ? PTRACE_LISTEN : PTRACE_SYSCALL, 0);
  }
}

void attach_again(void) {
  if (!is_detached) return;
  is_detached = saw_group_stop = false;
  EACH_THREAD(thread) {
    if (is_own_thread(thread->tid) && ptrace(PTRACE_SEIZE, thread->tid, 0, TRACE_OPTIONS) == 0) continue;
    if (thread == threads) fail("it cannot be traced: %s", strerror(errno));
    thread->tid = 0;
  }
  forget_exited_threads();
  seize_new_threads();
  read_dispositions();
  stop_known_threads();
  EACH_THREAD(thread) {
    undo_interruption(thread, get_registers(thread));
    thread->state = RUNNING;
    resume(thread, saw_group_stop ? PTRACE_LISTEN : PTRACE_SYSCALL, 0);
  }
}

void follow(void) {
  if (is_detached && !is_own_thread(process_id)) fail("it ended");
  // Bounded, so that a busy program cannot keep the agent's requests waiting.
  for (int count = 0; count < 1000; count++) {
    if (is_detached || !handle_event(WNOHANG, false)) return;
    if (!wants_other_tracer) continue;
    detach();
    wants_other_tracer = is_correcting_usage = false;
  }
  raise(SIGCHLD);
}

static Range find_vdso(void) {
  Range vdso = {0};
  const char *maps = read_proc(process_id, "maps"), *line = strstr(maps, " [vdso]\n");
  if (line == NULL) return vdso;
  while (line > maps && line[-1] != '\n') line--;
  sscanf(line, "%lx-%lx", &vdso.start, &vdso.end);
  return vdso;
}

// Lets one stopped thread enter the handler that is due. Returns false if there is none.
static bool start_due_handler(void) {
  EACH_THREAD(thread) {
    if (!is_handler_due(thread)) continue;
    set_registers(thread, keep_deadline(thread, get_registers(thread)));
    thread->state = RUNNING;
    resume(thread, PTRACE_SYSCALL, 0);
    int64_t deadline = clock_ns(CLOCK_MONOTONIC) + MAX_HEAD_START;
    while (!handle_event(WNOHANG, true) && clock_ns(CLOCK_MONOTONIC) < deadline) usleep(HEAD_START_POLL_US);
    return true;
  }
  return false;
}

// Stops the threads where a copy can go on. The vDSO starts again if the clock has ticked meanwhile, so with a trip for
// each instruction it may never finish. And a thread stops before it takes its pending signals, so its copy would
// return from raise(3) before the handler has run.
static void stop_at_safe_points(void) {
  Range vdso = find_vdso();
  for (int round = 0; stop_known_threads(), round < MAX_VDSO_ROUNDS && !saw_group_stop; round++) {
    bool is_inside = false;
    EACH_THREAD(thread) {
      uint64_t address = get_registers(thread).rip;
      if (address < vdso.start || address >= vdso.end) continue;
      is_inside = true;
      thread->state = RUNNING;
      resume(thread, PTRACE_SYSCALL, 0);
    }
    if (is_inside) usleep(VDSO_ROUND_US);
    else if (!start_due_handler()) return;
  }
}

// Stops all threads and saves their registers. From then on the process dies with the tracer, until `release`.
void freeze(void) {
  if (thread_count == 0) {
    if (ptrace(PTRACE_SEIZE, process_id, 0, TRACE_OPTIONS) < 0) fail("it cannot be traced: %s", strerror(errno));
    add_thread(process_id);
  }
  saw_group_stop = false;
  int rounds = 0;
  for (seize_new_threads(); stop_at_safe_points(), seize_new_threads() > 0;)
    if (++rounds == MAX_FREEZE_ROUNDS) break;
  stop_known_threads();
  EACH_THREAD(thread) {
    thread->context.registers = get_registers(thread);
    keep_deadline_in_move(thread);
    save_vectors(thread);
    trace(thread, PTRACE_GET_RSEQ_CONFIGURATION, sizeof thread->rseq, (uint64_t)&thread->rseq);
    trace(thread, PTRACE_SETOPTIONS, 0, TRACE_OPTIONS | PTRACE_O_EXITKILL);
    thread->is_saved = true;
  }
  read_dispositions();
  if (rounds == MAX_FREEZE_ROUNDS) fail("it has too many threads, or keeps starting new ones");
}

static void restore_rseq(Thread *thread) {
  struct __ptrace_rseq_configuration now, *was = &thread->rseq;
  trace(thread, PTRACE_GET_RSEQ_CONFIGURATION, sizeof now, (uint64_t)&now);
  if (now.rseq_abi_pointer != was->rseq_abi_pointer)
    MUST_INJECT(thread, rseq, was->rseq_abi_pointer, was->rseq_abi_size, 0, was->signature);
}

// A signal that has arrived during a ptrace stop goes to whichever thread runs first. Linux would have chosen the main
// thread, and Python relies on that. So the others wait until it has taken its signals.
static void release_main_thread(bool is_followed) {
  threads->state = RUNNING;
  resume(threads, is_followed ? PTRACE_SYSCALL : PTRACE_DETACH, 0);
  wait_for_main_to_take_signals(is_followed);
}

// Lets the frozen threads run at home, with the registers of their contexts.
void release(void) {
  static bool is_stopped[MAX_THREADS];
  EACH_THREAD(thread) {
    if (!thread->is_saved) continue;
    restore_rseq(thread);
    // Only from this kind of stop does the kernel repeat an interrupted call.
    trace(thread, PTRACE_INTERRUPT, 0, 0);
    trace(thread, PTRACE_CONT, 0, 0);
    is_stopped[thread - threads] = wait_for_stop(thread).kind == STOP_GROUP;
    keep_deadline_in_move(thread);
    forget_young_wait(thread);
    set_registers(thread, continue_transfer(thread));
    restore_vectors(thread);
  }
  EACH_THREAD(thread) {
    if (thread->state == IDLE) trace(thread, PTRACE_SETOPTIONS, 0, TRACE_OPTIONS);
  }
  bool is_followed = must_stay_attached();
  if (thread_count > 1 && threads->is_saved && !is_stopped[0]) release_main_thread(is_followed);
  EACH_THREAD(thread) {
    if (thread->state == IDLE && is_followed)
      resume(thread, is_stopped[thread - threads] ? PTRACE_LISTEN : PTRACE_SYSCALL, 0);
    thread->state = RUNNING;
    thread->is_saved = thread->is_signalled = thread->has_joined_stop = false;
  }
}
