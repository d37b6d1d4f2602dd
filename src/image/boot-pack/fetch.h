#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct fetched {
  size_t from_peers, from_server;
};
extern struct fetched fetched;

// The part that serves other nodes.
struct seeder {
  // A piece of want_for_peer() has arrived.
  void (*offer)(uint32_t piece);
  // Sends what is due, before each wait.
  void (*tend)(void);
};

// `on_piece` is called for each piece that is new in the store, and `bytes` are valid only during the call.
void start_fetching(void (*on_piece)(uint32_t piece, const uint8_t *bytes));
void outlast_server(void);
void want(uint32_t piece);
void set_seeder(struct seeder seeder);
void want_for_peer(uint32_t piece);
void run_once(void);
int describe_fetched(char *line, size_t room);
