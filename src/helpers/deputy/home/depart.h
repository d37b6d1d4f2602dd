#pragma once
#include "../link.h"
#include "../tracee.h"

// Seconds until a silent node counts as lost. A program that would die of it is worth a longer wait.
#define PROTECTED_TIMEOUT 15
#define UNPROTECTED_TIMEOUT 60
// Outside a sealed farm, the other node may get the rights of any user.
#define ANY_USER (-1L)

// The file `request`, which the agent writes.
typedef struct {
  char address[16], key[LINK_KEY_DIGITS + 1];
  int port, attempt;
  Protection protection;
  int64_t away_ms;
} Request;

extern bool needs_consent; // only its protection keeps the process at home

void depart(const Request *request, uint64_t start_ticks, long sealed_user);
void replace_guest(const Request *request, int64_t stay_ns);
