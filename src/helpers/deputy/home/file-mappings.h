#pragma once
#include "../tracee.h"

bool can_change_mapping_away(const Registers *call);
void forget_range(const Thread *thread, uint64_t start, uint64_t end);
void change_mapping(Thread *thread);
