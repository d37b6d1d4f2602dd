// Takes control of a process that runs at home, and gives it back. Usually the tracer then exits, which detaches it.
// It follows the process at home only to keep its CPU clock right, or to complete a transfer that it has interrupted.
#include "home.h"

#include <dirent.h>

// A process that keeps starting threads is tried again later.
#define MAX_FREEZE_ROUNDS 100

// Returns true for a device that fills every buffer unless a signal is pending.
static bool is_endless_device(int descriptor) {
  char path[64], link[16] = {0};
  snprintf(path, sizeof path, "/proc/%d/fd/%d", process_id, descriptor);
  return readlink(path, link, sizeof link - 1) > 0 &&
         (strcmp(link, "/dev/urandom") == 0 || strcmp(link, "/dev/random") == 0 || strcmp(link, "/dev/zero") == 0);
}

// Returns true if a call may have been cut short by PTRACE_INTERRUPT. Not every program expects that.
bool is_short_transfer(const Registers *registers) {
  long number = registers->orig_rax, done = registers->rax;
  if (done <= 0 || (uint64_t)done >= (number == SYS_getrandom ? registers->rsi : registers->rdx)) return false;
  return number == SYS_write || number == SYS_sendto || number == SYS_getrandom ||
         (number == SYS_recvfrom && (registers->r10 & (MSG_WAITALL | MSG_PEEK)) == MSG_WAITALL) ||
         (number == SYS_read && is_endless_device(registers->rdi));
}

// Returns registers with which the thread transfers the rest.
static Registers begin_remainder(Thread *thread) {
  Registers registers = thread->context.registers;
  bool has_descriptor = registers.orig_rax != SYS_getrandom;
  thread->transferred = registers.rax;
  *(has_descriptor ? &registers.rsi : &registers.rdi) += registers.rax;
  *(has_descriptor ? &registers.rdx : &registers.rsi) -= registers.rax;
  registers.rax = -ERESTARTNOINTR;
  return registers;
}

// Lets the program see both parts as one call.
static void end_remainder(Thread *thread, long more) {
  Registers registers = thread->context.registers;
  registers.rax = thread->transferred + MAX(more, 0);
  thread->transferred = 0;
  set_registers(thread, registers);
}

bool must_stay_attached(void) {
  EACH_THREAD(thread) {
    if (thread->transferred > 0) return true;
  }
  return has_seen_away_time;
}

static bool is_own_thread(pid_t tid) { return syscall(SYS_tgkill, process_id, tid, 0) == 0; }

// Ignores errors: a thread that is being killed reports its end next.
static void resume(const Thread *thread, int request, int signal) { ptrace(request, thread->tid, 0, signal); }

static void handle_stop(Thread *thread, Stop stop, bool is_freezing) {
  Registers registers;
  if (stop.kind == STOP_NONE || ptrace(PTRACE_GETREGS, thread->tid, 0, &registers) < 0) return;
  bool is_trap = stop.kind == STOP_TRAP || stop.kind == STOP_GROUP;
  if (thread->transferred > 0 && (stop.kind == STOP_EXIT || stop.kind == STOP_SIGNAL || (is_trap && is_freezing)))
    end_remainder(thread, stop.kind == STOP_EXIT ? (long)registers.rax : 0);
  else if (stop.kind == STOP_EXIT && !stop.is_foreign && has_seen_away_time) add_away_time(thread, &registers, 0, 0);
  else if (stop.kind == STOP_SIGNAL) set_registers(thread, repeatable(registers)); // a tracee gets ignored signals too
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

void follow(void) {
  // Bounded, so that a busy program cannot keep the agent's requests waiting.
  for (int count = 0; count < 1000; count++)
    if (!handle_event(WNOHANG, false)) return;
  raise(SIGCHLD);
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

// Stops all threads and saves their registers. From then on the process dies with the tracer, until `release`.
void freeze(void) {
  if (thread_count == 0) {
    if (ptrace(PTRACE_SEIZE, process_id, 0, TRACE_OPTIONS) < 0) fail("it cannot be traced: %s", strerror(errno));
    add_thread(process_id);
  }
  saw_group_stop = false;
  int rounds = 0;
  for (seize_new_threads(); stop_known_threads(), seize_new_threads() > 0;)
    if (++rounds == MAX_FREEZE_ROUNDS) break;
  stop_known_threads();
  EACH_THREAD(thread) {
    thread->context.registers = repeatable(get_registers(thread));
    save_vectors(thread);
    trace(thread, PTRACE_GET_RSEQ_CONFIGURATION, sizeof thread->rseq, (uint64_t)&thread->rseq);
    trace(thread, PTRACE_SETOPTIONS, 0, TRACE_OPTIONS | PTRACE_O_EXITKILL);
    thread->is_saved = true;
  }
  if (rounds == MAX_FREEZE_ROUNDS) fail("it has too many threads, or keeps starting new ones");
}

static void restore_rseq(Thread *thread) {
  struct __ptrace_rseq_configuration now, *was = &thread->rseq;
  trace(thread, PTRACE_GET_RSEQ_CONFIGURATION, sizeof now, (uint64_t)&now);
  if (now.rseq_abi_pointer != was->rseq_abi_pointer)
    MUST_INJECT(thread, rseq, was->rseq_abi_pointer, was->rseq_abi_size, 0, was->signature);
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
    const Registers *registers = &thread->context.registers;
    set_registers(thread, is_short_transfer(registers) ? begin_remainder(thread) : *registers);
    restore_vectors(thread);
  }
  EACH_THREAD(thread) {
    if (thread->state == IDLE) trace(thread, PTRACE_SETOPTIONS, 0, TRACE_OPTIONS);
  }
  EACH_THREAD(thread) {
    if (thread->state == IDLE && must_stay_attached())
      resume(thread, is_stopped[thread - threads] ? PTRACE_LISTEN : PTRACE_SYSCALL, 0);
    thread->state = RUNNING;
    thread->is_saved = thread->is_signalled = false;
  }
}
