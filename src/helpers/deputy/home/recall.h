#pragma once
#include "../system.h"

#define NEAR_MEMORY_LIMIT "it is too close to a limit on its memory"

extern bool is_recalling;
extern char home_reason[sizeof failure]; // why the process has come home, or has stayed
extern const char *reason_code;          // names a reason on which the agent acts, or is empty

void recall(const char *why);
void recall_for_cpu(const char *why);
