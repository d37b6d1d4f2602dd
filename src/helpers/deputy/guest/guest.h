// Declarations of the guest side, which traces the copy.
#pragma once
#include "../deputy.h"
#include "clock.h"

typedef enum {
  HELD,       // stopped, before the start or for the way home
  COMPUTING,  // runs, or waits in a futex call that the filters allow
  TRAVELLING, // stopped while the original makes its trip, or sends part of a file
  WAITING,    // about to make a futex call for which it has stopped
  IN_FUTEX,
} GuestState;

extern Setup setup;

// copy.c
void create_copy(bool traps_cpuid);
void map_regions(void);
Thread *create_thread(void);

// filter.c
void install_filters(void);
bool is_filtered_call(const siginfo_t *info);

// vdso.c
uint64_t clock_call_address(void);
void install_vdso(void);
bool is_inside_vdso(uint64_t address);
void rewind_clock_code(Registers *registers);

// local.c
extern int64_t clocks_received_at;
void share_clock_offsets(void);
void receive_clocks(const Message *message);
bool answer_call(const Thread *thread, Registers *call);
Registers with_local_deadline(const Thread *thread, Registers call);
bool emulate_instruction(const Thread *thread, Registers *registers);

// anonymous.c
extern int64_t memory_allowance;
bool answer_memory_call(const Thread *thread, Registers *call);

// exit.c
bool can_exit_alone(const Thread *thread);
void lend_tid_address(const Thread *thread);
Thread *find_group_exit(void);

// files.c
// Bytes of delegated files in /mfs, the time that they took, and the node of the latest.
extern uint64_t data_bytes;
extern int64_t data_ns;
extern int data_node;
void handle_file_message(const Message *message);
bool answer_file_call(Registers *call);
void report_files(void);

// lend.c
void start_tracking(void);
void repeat_memory_call(const Thread *thread, const Message *message);
bool is_checkpoint_affordable(void);
bool charge_mirroring(uint64_t bytes);
void send_written_memory(const Registers *call);
void lend(uint64_t start, uint64_t size);
void return_memory(void);
