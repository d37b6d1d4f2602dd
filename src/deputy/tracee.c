// Stops the threads of the traced process and makes system calls in them: ptrace(2).
#include "tracee.h"
#include "linux.h"

#include <linux/audit.h>

pid_t process_id;
Protection protection;
Thread threads[MAX_THREADS];
size_t thread_count;
uint64_t gadget;
bool saw_group_stop, has_ended;

static _Noreturn void fail_as_ended(void) {
  has_ended = true;
  fail("it ended");
}

Thread *add_thread(pid_t tid) {
  if (thread_count == MAX_THREADS) fail("it has more than %d threads", MAX_THREADS);
  threads[thread_count] = (Thread){.tid = tid, .home_tid = tid};
  return &threads[thread_count++];
}

Thread *next_thread(Thread *thread) {
  do thread++;
  while (thread < threads + thread_count && thread->tid == 0);
  return thread;
}

Thread *find_thread(pid_t tid) {
  EACH_THREAD(thread) {
    if (thread->tid == tid) return thread;
  }
  return NULL;
}

// Both sides keep the threads in the same order, and messages name them by index.
Thread *thread_of(const Message *message) {
  uint32_t index = message->header.thread;
  if (index >= thread_count || threads[index].tid == 0) fail("a message names an unknown thread");
  return &threads[index];
}

long trace(const Thread *thread, int request, uint64_t address, uint64_t data) {
  long result = syscall(SYS_ptrace, request, thread->tid, address, data);
  if (result < 0 && errno == ESRCH) fail_as_ended();
  return check(result, "ptrace");
}

Registers get_registers(const Thread *thread) {
  Registers registers;
  trace(thread, PTRACE_GETREGS, 0, (uint64_t)&registers);
  return registers;
}

void set_registers(const Thread *thread, Registers registers) {
  trace(thread, PTRACE_SETREGS, 0, (uint64_t)&registers);
}

Stop classify_stop(pid_t tid, int status) {
  if (!WIFSTOPPED(status)) return (Stop){.kind = STOP_GONE};
  int signal = WSTOPSIG(status), event = status >> 16;
  if (signal == (SIGTRAP | 0x80)) {
    struct __ptrace_syscall_info call;
    // A thread that was killed meanwhile reports its end next.
    if (ptrace(PTRACE_GET_SYSCALL_INFO, tid, sizeof call, &call) < 0) return (Stop){.kind = STOP_NONE};
    return (Stop){call.op == PTRACE_SYSCALL_INFO_ENTRY ? STOP_ENTRY : STOP_EXIT, 0, call.arch != AUDIT_ARCH_X86_64};
  }
  if (event == PTRACE_EVENT_SECCOMP) return (Stop){.kind = STOP_SECCOMP};
  if (event == PTRACE_EVENT_CLONE) return (Stop){.kind = STOP_CLONE};
  if (event == PTRACE_EVENT_EXEC) return (Stop){.kind = STOP_EXEC};
  if (event == 0) return (Stop){.kind = STOP_SIGNAL, .signal = signal};
  saw_group_stop |= signal != SIGTRAP;
  return (Stop){.kind = signal == SIGTRAP ? STOP_TRAP : STOP_GROUP};
}

// Stops of other threads that were reported while waiting for one. Waiting for that one alone could block forever:
// the end of the main thread is reported only after those of all others.
static struct {
  pid_t tid;
  int status;
} deferred[2 * MAX_THREADS];
static size_t deferred_count;

// No SIGCHLD announces these stops again.
bool has_deferred_stop(void) { return deferred_count > 0; }

// Returns the thread id of the next event of `wanted` (any if -1), or 0 if WNOHANG finds none.
pid_t wait_for_thread(pid_t wanted, int *status, int flags) {
  for (size_t index = 0; index < deferred_count; index++) {
    pid_t tid = deferred[index].tid;
    if (wanted != -1 && tid != wanted) continue;
    *status = deferred[index].status;
    memmove(&deferred[index], &deferred[index + 1], (--deferred_count - index) * sizeof deferred[0]);
    return tid;
  }
  for (;;) {
    pid_t tid = waitpid(-1, status, __WALL | flags);
    if (tid < 0) fail_as_ended();
    if (tid == 0 || wanted == -1 || tid == wanted) return tid;
    if (deferred_count == COUNT(deferred)) fail("too many threads have stopped");
    deferred[deferred_count].tid = tid;
    deferred[deferred_count++].status = *status;
  }
}

Stop wait_for_stop(const Thread *thread) {
  int status;
  wait_for_thread(thread->tid, &status, 0);
  Stop stop = classify_stop(thread->tid, status);
  if (stop.kind == STOP_GONE || stop.kind == STOP_NONE) fail_as_ended();
  return stop;
}

// Returns a thread that has stopped, or NULL. `asks_kernel`: SIGCHLD has arrived, so the kernel is asked too.
Thread *next_stop(Stop *stop, bool asks_kernel) {
  int status;
  pid_t tid = asks_kernel || deferred_count > 0 ? wait_for_thread(-1, &status, WNOHANG) : 0;
  if (tid == 0) return NULL;
  *stop = classify_stop(tid, status);
  Thread *thread = find_thread(tid);
  if (thread == NULL || stop->kind == STOP_GONE || stop->kind == STOP_NONE) fail_as_ended();
  return thread;
}

// Sets the registers so that the thread makes this call next. No code is ever patched.
void aim_at_call(const Thread *thread, long number, const uint64_t arguments[6]) {
  Registers registers = get_registers(thread);
  registers.rip = gadget;
  registers.orig_rax = -1;
  registers.rax = number;
  for (int position = 0; position < 6; position++) set_call_argument(&registers, position, arguments[position]);
  registers.eflags &= ~TRAP_FLAG;
  set_registers(thread, registers);
}

// Lets a stopped thread run until it is about to make this call, without delivering signals.
void enter_call(const Thread *thread, long number, const uint64_t arguments[6]) {
  uint64_t mask, all = ~0UL;
  trace(thread, PTRACE_GETSIGMASK, sizeof mask, (uint64_t)&mask);
  trace(thread, PTRACE_SETSIGMASK, sizeof all, (uint64_t)&all);
  aim_at_call(thread, number, arguments);
  Stop stop = {0};
  // SIGSTOP cannot be blocked. It begins a group stop, which takes effect once the tracer lets go.
  while (stop.kind != STOP_ENTRY && (stop.signal == 0 || stop.signal == SIGSTOP)) {
    trace(thread, PTRACE_SYSCALL, 0, stop.signal);
    stop = wait_for_stop(thread);
  }
  trace(thread, PTRACE_SETSIGMASK, sizeof mask, (uint64_t)&mask);
  if (stop.kind != STOP_ENTRY) fail("signal %d in system call %ld", stop.signal, number);
}

// Lets a thread make the call that it has entered, and returns the raw result.
long make_entered_call(const Thread *thread) {
  do trace(thread, PTRACE_SYSCALL, 0, 0);
  while (wait_for_stop(thread).kind != STOP_EXIT);
  return get_registers(thread).rax;
}

// Makes a call in a stopped thread and returns its raw result. The caller restores the registers. The call must not
// block, or touch a page that has to be fetched.
long inject_call(const Thread *thread, long number, const uint64_t arguments[6]) {
  enter_call(thread, number, arguments);
  return make_entered_call(thread);
}

long check_call(long result, const char *what) {
  if (result < 0) fail("%s: %s", what, strerror(-result));
  return result;
}

// Returns a duplicate of one of the process's descriptors, or -1.
int take_descriptor(int number) {
  int process = syscall(SYS_pidfd_open, process_id, 0);
  int taken = syscall(SYS_pidfd_getfd, process, number, 0);
  close_if_open(&process);
  return taken;
}

// From the moment of a SIGKILL, the process's memory may vanish. That must not pass for unmapped or cleared pages.
void check_not_killed(void) {
  const char *status = read_proc(process_id, "status"), *pending = strstr(status, "\nShdPnd:");
  if (pending == NULL || strstr(status, "\nVmSize:") == NULL) fail_as_ended();
  if (strtoull(pending + strlen("\nShdPnd:"), NULL, 16) & SIGNAL_BIT(SIGKILL)) fail_as_ended();
}

// Returns a soft limit from the text of proc_pid_limits(5).
uint64_t limit_in(const char *limits, const char *name) {
  const char *found = strstr(limits, name);
  uint64_t limit;
  if (found == NULL) fail("its limits cannot be read");
  return sscanf(found + strlen(name), "%lu", &limit) == 1 ? limit : RLIM_INFINITY;
}

uint64_t soft_limit(const char *name) { return limit_in(read_proc(process_id, "limits"), name); }

// Returns a field of proc_pid_stat(5), from the fourth on.
uint64_t stat_field(int number) {
  char *at = strrchr(read_proc(process_id, "stat"), ')');
  for (int field = 2; field < number && at != NULL; field++) at = strchr(at + 1, ' ');
  if (at == NULL) fail("/proc/%d/stat has too few fields", process_id);
  return strtoull(at, NULL, 10);
}
