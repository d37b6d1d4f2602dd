#pragma once
#include "../system.h"

#define NEAR_MEMORY_LIMIT "it is too close to a limit on its memory"
#define CHANGED_LIMIT "a limit on its memory has changed"

void recall(const char *why);
void recall_for_cpu(const char *why);
