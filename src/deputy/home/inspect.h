// Decides whether the frozen original can leave, and describes it for the copy. A check that does not pass calls `fail`
// with the reason, which the user sees in `why`. Trips use the checks of descriptors again, since a process can open
// something during a stay that works only at home.
#pragma once
#include "../tracee.h"

uint32_t first_cpu(const Thread *thread);
bool is_mapped_privately(uint64_t inode);
bool can_change_mapped_file(int descriptor);
const char *notice_descriptor(int descriptor);
bool reads_own_memory_figures(const Registers *call);
const char *why_descriptors_stay(void);
const char *why_thread_takes_no_calls(const Thread *thread);
void check_movable(void);
bool has_memory_limit(void);
long spare_mappings(void);
void read_regions(void);
Setup describe_process(void);
