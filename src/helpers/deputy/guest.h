// Declarations of the guest side, which traces the copy.
#pragma once
#include "deputy.h"

typedef enum {
  HELD,       // stopped, before the start or for the way home
  COMPUTING,  // runs, and stops instead of making any system call
  TRAVELLING, // stopped while the original makes its trip, or sends part of a file
  WAITING,    // about to make a futex call here
  IN_FUTEX,
} GuestState;

extern Setup setup;

// copy.c
void create_copy(bool traps_cpuid);
void map_regions(void);
Thread *create_thread(void);

// local.c
extern int64_t clocks_received_at;
void receive_clocks(const Message *message);
bool answer_call(const Thread *thread, Registers *call);
Registers with_local_deadline(const Thread *thread, Registers call);
bool emulate_instruction(const Thread *thread, Registers *registers);

// anonymous.c
extern int64_t memory_allowance;
bool answer_memory_call(const Thread *thread, Registers *call);

// files.c
// Bytes of delegated files in /mfs, and the node of the latest.
extern uint64_t data_bytes;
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
