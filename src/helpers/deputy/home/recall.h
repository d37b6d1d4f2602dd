#pragma once
#include "../system.h"

#define NEAR_MEMORY_LIMIT "it is too close to a limit on its memory"

void recall(const char *why);
void recall_for_cpu(const char *why);
