// The traced process and its threads: the original at home, or the copy on the other node.
//
// Both sides keep the threads in the same order, and messages name them by index. The tracer acts on the process by
// injecting system calls: INJECT points a stopped thread at an existing `syscall` instruction, the gadget, and runs it
// to the end of that call. No code is patched. An injected call must not block, or touch a page that has to be fetched.
#pragma once
#include "arguments.h"
#include "protocol.h"

#define MAX_THREADS 1024
#define MAX_CALL_BUFFERS 2
#define EACH_THREAD(name) for (Thread *name = threads; name < threads + thread_count; name = next_thread(name))
#define INJECT(thread, name, ...) inject_call(thread, SYS_##name, (uint64_t[6]){__VA_ARGS__})
#define MUST_INJECT(thread, name, ...) check_call(INJECT(thread, name, __VA_ARGS__), #name)

// What a thread takes along on a trip.
typedef struct {
  Registers registers;
  int64_t thread_cpu_ns, process_cpu_ns; // CPU time of the copy; only set for calls that read a CPU clock
  int64_t peak_kb;                       // the copy's largest resident size; only set for getrusage(2) and the return
  int64_t blocked_ns;                    // time that the call took at home
  uint64_t data_bytes;                   // what the call may transfer
  uint64_t robust_list, tid_address;     // what the kernel reads and clears when the thread exits, or 0
  Range carried[MAX_CALL_BUFFERS];       // the places of the call's buffers in the original, or zeros
  uint64_t components;                   // XSAVE components in `vectors`, packed after the FXSAVE area
  uint32_t cpu;                          // the home's CPU on which the thread seems to run
  uint32_t vectors_size;
  uint8_t vectors[3072];
} Context;

typedef enum {
  STOP_NONE,
  STOP_ENTRY,   // before a system call
  STOP_EXIT,    // after a system call
  STOP_TRAP,    // PTRACE_INTERRUPT, or the notification of SIGCONT
  STOP_GROUP,   // job control
  STOP_SIGNAL,  // before the delivery of `signal`
  STOP_SECCOMP, // before a system call that a filter leaves to the tracer
  STOP_CLONE,
  STOP_EXEC,
  STOP_GONE,
} StopKind;

typedef struct {
  StopKind kind;
  int signal;
  bool is_foreign; // a 32-bit system call
} Stop;

// A call of the original, as home/waits.c sees it. Times are those of the monotonic clock.
typedef struct {
  bool is_calling;  // the thread has entered the call, and the tracer will see its end
  bool has_failed;  // the call has ended with EINTR, and the tracer has not repeated it
  int64_t began;    // the start of its first attempt
  int64_t deadline; // 0 unless it has a timeout and has been interrupted
  long result;      // the call's result at the deadline
} Wait;

typedef struct {
  pid_t tid; // 0 if the thread has exited in this stay
  int state; // HomeState or GuestState
  Context context;
  bool is_signalled; // a trip for a pending signal has been requested
  int64_t since;     // start of the current state
  pid_t home_tid;
  bool resumes_wait;      // guest only: its kernel has the remaining time of an interrupted futex call
  uint64_t fault_address; // of the instruction for which it loads or makes a trip, else 0
  // Home only.
  bool has_vectors;   // its trip has brought the vector registers
  int waiting_signal; // is delivered when they arrive
  bool is_saved;      // `context` holds the registers, which must be restored
  struct __ptrace_rseq_configuration rseq;
  uint64_t signal_mask;     // saved while the thread executes a single instruction
  uint64_t added_signals;   // blocked by the tracer for the moment
  int64_t away_ns, stay_ns; // CPU time of earlier stays, and of this one
  bool has_joined_stop;     // since a group stop has ended its stay
  bool is_transferring;     // completes the interrupted transfer in `context`
  Wait wait;
} Thread;

// The process that this side traces: the original or the copy.
extern pid_t process_id;
extern Protection protection;
extern Thread threads[MAX_THREADS];
extern size_t thread_count;
extern uint64_t gadget; // address of a `syscall` instruction
extern bool saw_group_stop, has_ended;

Thread *add_thread(pid_t tid);
Thread *next_thread(Thread *thread);
Thread *find_thread(pid_t tid);
Thread *thread_of(const Message *message);
long trace(const Thread *thread, int request, uint64_t address, uint64_t data);
Registers get_registers(const Thread *thread);
void set_registers(const Thread *thread, Registers registers);
Stop classify_stop(pid_t tid, int status);
bool has_deferred_stop(void);
pid_t wait_for_thread(pid_t wanted, int *status, int flags);
Stop wait_for_stop(const Thread *thread);
Thread *next_stop(Stop *stop, bool asks_kernel);
void aim_at_call(const Thread *thread, long number, const uint64_t arguments[6]);
void enter_call(const Thread *thread, long number, const uint64_t arguments[6]);
long make_entered_call(const Thread *thread);
long inject_call(const Thread *thread, long number, const uint64_t arguments[6]);
long check_call(long result, const char *what);
int take_descriptor(int number);
void check_not_killed(void);
uint64_t limit_in(const char *limits, const char *name);
uint64_t soft_limit(const char *name);
uint64_t stat_field(int number);
