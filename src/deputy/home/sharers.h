// Finds the processes that clone(2) has given the original's memory or table of descriptors, without making them its
// threads. They would run on while it is frozen.
#pragma once
#include "../tracee.h"

bool has_sharer(void);
