// The home's state of the current stay: the agent's request, and what has become of it. It is the single global `stay`.
// Each request begins a new one, so no field needs a reset of its own.
#pragma once
#include "../link.h"

// The file `request`, which the agent writes.
typedef struct {
  char address[16], key[LINK_KEY_DIGITS + 1];
  int port, attempt;
  Protection protection;
  int64_t away_ms;
  unsigned is_asked; // by its user; only then may the stay take shortcuts that are not exact
  unsigned is_trial; // the balancer has chosen it to save CPU time, so a failure must leave no trace
  unsigned avoids_locks;
} Request;

typedef struct {
  Request request;
  int64_t requested_at;
  bool has_left, is_recalling, has_returned, is_node_lost;
  char reason[sizeof failure]; // why the process has come home, or has stayed
  const char *reason_code;     // names a reason on which the agent acts, or is empty
  bool is_memory_restricted;   // it has locked memory, or a limit that the shelf counts towards

  bool is_protected;
  bool needs_consent;   // only its protection keeps the process at home
  uint64_t spare_bytes; // of the home's memory
  uint64_t max_log_bytes, checkpoint_count;
  bool is_asked_to_end; // by a signal, whose handler is worth more than the protection
  bool is_exposed;      // for such a signal, the log lacks what a replay would need

  Progress progress;        // the guest's latest report
  int64_t cpu_ns;           // of the copy, until it is added to `away_ns`
  int64_t peak_kb;          // the copy's largest resident size
  int64_t fetch_ns;         // time in which trips waited for pages
  int64_t requested_cpu_ns; // `home_cpu_ns` at the request
  int64_t departure_cpu_ns; // its growth until the process left
  int64_t frozen_at;        // the start of the departure's freeze, and later of the return
  int64_t frozen_ns;        // the time for which the finished moves have frozen the process
} Stay;

extern Stay stay;
