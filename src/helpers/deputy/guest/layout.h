#pragma once
#include "../memory.h"

extern Region *owned; // the copy's mappings as of `read_layout`
extern size_t owned_count;
extern bool is_layout_stale; // a call has changed the mappings since

uint64_t end_of_owned(uint64_t start, uint64_t end);
void read_layout(void);
bool can_access(uint64_t start, uint64_t end, uint32_t protection);
