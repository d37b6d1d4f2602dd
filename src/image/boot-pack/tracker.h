#pragma once
#include <netinet/in.h>
#include <stdbool.h>

// The other nodes of a group (src/nodes/machines/peer-tracker.ts).
#define MAX_PEERS 63

struct group {
  in_addr_t own_address;
  int count;
  // The number of nodes that joined before this one. Their addresses come first.
  int earlier;
  in_addr_t addresses[MAX_PEERS];
};

// The group is NULL if the server has not answered.
void start_tracker(void (*on_group)(const struct group *group));
void refresh_group(void);
void tend_tracker(void);
