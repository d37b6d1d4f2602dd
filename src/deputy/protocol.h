// The messages between the home side and the guest side, and the limits on which both rely. A stay goes like this:
//
//   departure  home: SETUP, REGIONS, LAYOUT    guest: READY
//              home: PAGES, THREAD, START      guest: READY
//   a trip     guest: CHANGES, BYTES, TRIP     home: FETCH    guest: LEND    home: CHANGES, BYTES, RESUME
//   each tick  home: CLOCKS                    guest: PROGRESS
//   return     home: RECALL, or guest: EVICT   guest: PAGES or a checkpoint, RETURN for each thread, RETURNED
//
// Structures are sent as they lie in memory, so both sides must have the same PROTOCOL. The agents check that.
#pragma once
#include "cpu/traits.h"
#include "system.h"

// The same as `deputyProtocol` in the agent.
#define PROTOCOL 6
// Loaded pages come with this much of the next one, to complete an instruction for guest/guards.c.
#define LOOKAHEAD_BYTES 3
#define LOAD_BYTES (128 * 1024UL)
// Interval of progress reports and clock samples.
#define TICK (250 * MILLISECOND)
// Even a home that is short of memory takes a checkpoint of this size.
#define MIN_SPARE_BYTES (4 * MEGABYTE)
#define NO_MEMORY_FOR_CHECKPOINT "its home lacks the memory for a checkpoint"

typedef enum {
  // From home to guest.
  MSG_SETUP,     // Setup
  MSG_INHERITED, // a key for digests; `value` bytes at `address` may be on the other node already
  MSG_EXPECTED,  // for a replay, the `inputs` and `digest` of a logged message of the first run
  MSG_START,     // the copy is complete
  MSG_CLOCKS,    // Clocks; `value`: the bytes that the home can spare for a checkpoint
  MSG_RESUME,    // Context at the end of a trip
  MSG_ALLOW,     // `value`: the changes of the memory map that the copy may make without a trip
  MSG_LOADED,    // contents of a file mapping at `address`
  MSG_REGION,    // a Region, or nothing, replaces `value` bytes at `address`
  MSG_FETCH,     // asks for `value` bytes at `address`
  MSG_FORGET,    // home no longer has `value` bytes at `address`
  MSG_SIGNAL,    // a signal is pending, so the thread must make a trip; `value`: 1 if it asks the program to end
  MSG_RECALL,    // asks for all threads and memory
  MSG_EXITED,    // the trip has ended the thread
  // From guest to home.
  MSG_READY,       // Ready
  MSG_FAILED,      // error message
  MSG_TRIP,        // Context, for most calls without vectors; `value`: TripKind; `address`: that of a fault
  MSG_LOAD,        // asks for `value` bytes of a file mapping at `address`
  MSG_DIGEST,      // of the next block of inherited memory, or nothing if this node has no more
  MSG_LEND,        // pages at `address` that both sides have from now on
  MSG_UNPROTECTED, // the home may forget its checkpoint and log
  MSG_EXPOSED,     // no replay is possible until the next checkpoint
  MSG_UNCHANGED,   // the new checkpoint keeps `value` bytes at `address` from the previous one
  MSG_PROGRESS,    // Progress
  MSG_EVICT,       // asks to be recalled; `value`: EvictReason
  MSG_RETURN,      // final Context of a thread
  MSG_RETURNED,    // all memory has been sent
  // In both directions.
  MSG_REGIONS,    // Region[]
  MSG_LAYOUT,     // Region[]: the memory that the copy owns
  MSG_THREAD,     // Context; `value`: the thread id, or 0 if it has exited; `address`: 1 if it is on a trip
  MSG_TWINS,      // in a checkpoint, `value` bytes at `address` are lent
  MSG_CHECKPOINT, // completes a checkpoint; only the guest side reads the payload
  MSG_ANSWERS,    // the times and random numbers that the program has got since the previous logged message
  MSG_PAGES,      // memory contents at `address`
  MSG_CHANGES,    // changed bytes of lent pages
  MSG_BYTES,      // the bytes of a buffer, for `address`
  MSG_VECTORS,    // from home, asks for the whole Context of a trip; in reply, has it
  MSG_MAP,        // MemoryCall
  // From home to guest, if the agents have agreed on delegations. `address`: a descriptor of the original.
  MSG_DELEGATE, // Delegation
  MSG_REVOKE,
  MSG_POSITION, // `value`: the position after a trip
  MSG_SOURCE,   // Delegation, in place of MSG_LOADED: the file that `value` bytes at `address` map
  // In reply.
  MSG_USED, // FileUse; `value`: the position
  // Between unlike CPUs, a guest's request and its home's reply.
  MSG_EXAMINE,  // asks for the page of code at `address`, with traps for the TraitSet in `value`
  MSG_EXAMINED, // that page, or nothing if only the home may execute it
} MessageType;

typedef enum {
  TRIP_CALL,
  TRIP_VDSO, // the call in orig_rax replaces a vDSO function, from which the registers have returned already
  TRIP_INSTRUCTION,
  TRIP_SIGNAL,
  TRIP_EXIT, // exit(2) or exit_group(2), for which the original needs no further memory
} TripKind;

typedef enum {
  EVICT_REQUESTED,
  EVICT_CALL,
  EVICT_EXIT,
  EVICT_MUTEX,
  EVICT_COST,
  EVICT_INSTRUCTION,
  EVICT_REASONS,
} EvictReason;

// Whether the process survives the loss of the other node. The agent's request has these numbers.
typedef enum {
  PROTECTION_NONE,
  PROTECTION_PREFERRED, // if protection costs too much, the process stays away without it
  PROTECTION_REQUIRED,  // if it costs too much, the process comes home
} Protection;

typedef struct {
  uint32_t type, thread;
  uint64_t address, value, size;
  // In a guest's logged message: how many it has received since its checkpoint, and a hash of this one.
  uint64_t inputs, digest;
} Header;

typedef struct {
  Header header;
  const uint8_t *data; // valid until the next message is received
} Message;

typedef enum { VDSO_CLOCK_GETTIME, VDSO_GETTIMEOFDAY, VDSO_TIME, VDSO_GETCPU, VDSO_GETRANDOM, VDSO_COUNT } VdsoEntry;

typedef struct {
  uint64_t vdso[VDSO_COUNT]; // entry points, or 0
  uint64_t components, stack_limit;
  int64_t nice, pid;
  Range command_line; // with the environment; it stays lent, for ps(1)
  uint64_t protection, is_asked, has_no_huge_pages, cpu_model, max_log_bytes;
  int64_t max_replay_ns; // a replay that takes more CPU time has gone astray
  Traits traits;
} Setup;

typedef struct {
  uint64_t components; // the XSAVE components that both CPUs have
  uint64_t replay_traps_cpuid;
} Ready;

// The home's clocks at one moment.
typedef struct {
  int64_t monotonic, realtime, boottime, coarse_monotonic, coarse_realtime;
  uint64_t tsc;
  double tsc_per_ns;
} Clocks;

typedef struct {
  int64_t cpu_ns, overhead_ns;
  int64_t work_ns, lost_ns; // the program's own computing, and the time that being away has taken from it
  int64_t clock_ns;         // the monotonic clock as the program sees it
  uint64_t memory, trips, delegated_bytes;
} Progress;

// Repeats a change of the memory map.
typedef struct {
  uint64_t number, arguments[6];
} MemoryCall;
