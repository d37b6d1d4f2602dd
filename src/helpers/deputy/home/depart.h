#pragma once
#include "../link.h"
#include "../tracee.h"

// Seconds until a silent node counts as lost. A program that would die of it is worth a longer wait.
#define PROTECTED_TIMEOUT 15
#define UNPROTECTED_TIMEOUT 60
// Outside a sealed farm, the other node may get the rights of any user.
#define ANY_USER (-1L)

void depart(uint64_t start_ticks, long sealed_user);
void replace_guest(void);
