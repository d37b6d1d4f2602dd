// Declarations of the home side, which traces the original process.
#pragma once
#include "../deputy.h"

typedef enum {
  RUNNING,    // runs the program's own code at home
  IDLE,       // in a ptrace stop
  PARKED,     // in pause(2), so that a pending signal wakes it
  ENTERING,   // on a trip: about to make its call
  CALLING,    // on a trip: in its call
  REPLACING,  // on a trip: in the call that replaces a vDSO function
  STEPPING,   // on a trip: executes one instruction
  PROBING,    // on a trip: makes a harmless call, to receive a pending signal
  DELIVERING, // on a trip: the kernel builds a signal handler's frame
} HomeState;

typedef enum {
  ORIGINAL_CURRENT,    // has the memory and registers of the latest trip, and could go on from there
  ORIGINAL_INCOMPLETE, // must die rather than run without the copy
} OriginalState;

#define SIGNAL_BIT(signal) (1UL << ((signal)-1))
#define TRACE_OPTIONS (PTRACE_O_TRACESYSGOOD | PTRACE_O_TRACECLONE | PTRACE_O_TRACEEXEC)

// home.c
extern OriginalState original;
extern bool is_recalling, is_link_lost;
void recall(const char *reason);
void send_clocks(void);

// inspect.c
uint64_t stat_field(int number);
bool starts_with(const char *text, const char *prefix);
const char *descriptor_name(int descriptor);
uint32_t first_cpu(const Thread *thread);
bool can_change_mapped_file(int descriptor);
void check_movable(void);
long spare_mappings(void);
void read_regions(void);
Setup describe_process(void);

// neighbours.c
typedef struct {
  int64_t position;
  uint64_t flags, inode;
  bool is_locked;
} Descriptor;
bool describe_descriptor(pid_t pid, int number, Descriptor *descriptor);
bool describe_file(pid_t pid, int number, int flags, Attributes *attributes);
bool has_neighbour(int number, const Descriptor *descriptor, uint64_t device);

// delegate.c
extern uint64_t delegated_bytes; // read and written by the other node in this stay
void read_common_directories(FILE *request);
bool delegate_for(const Registers *call);
void follow_file_use(const Message *message);
void update_delegations(const Registers *call);
void notice_neighbours(void);
void end_delegations(void);

// confine.c
const char *status_field(const Thread *thread, const char *name);
long only_id(const Thread *thread, const char *name);
void check_rights(long user);
void forbid_new_privileges(void);

// freeze.c
void freeze(void);
void release(void);
bool must_stay_attached(void);
void follow(void);

// transfer.c
bool is_short_transfer(Registers call);
bool may_be_short_transfer(Registers call);
Registers continue_transfer(Thread *thread);
bool has_handler(int signal);

// pages.c
extern bool is_mirrored;
extern int64_t fetch_ns; // time in which trips waited for pages
void prepare_pages(void);
void send_memory(void);
void handle_page_message(const Message *message);
void serve_faults(void);
void give_back_soon(void);
void return_changes(const Thread *thread, const Registers *call);
void follow_memory_call(const Message *message);
void make_memory_call(Thread *thread);

// trip.c
void begin_trip(Thread *thread, TripKind kind);
void continue_trip(Thread *thread, Stop stop);
void park(Thread *thread);
void unpark(Thread *thread);

// exit.c
void read_exit_addresses(uint64_t scratch);
bool exit_thread(Thread *thread);
void forget_exited_threads(void);

// cpu-time.c
extern int64_t away_ns; // CPU time of earlier stays
extern bool has_seen_away_time;
void add_away_time(const Thread *thread, const Registers *call, int64_t thread_ns, int64_t process_ns);
void read_cpu_timers(uint64_t scratch);
bool is_cpu_timer_due(int64_t stay_ns);
void advance_cpu_timers(int64_t stay_ns);
