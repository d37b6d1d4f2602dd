#pragma once
#include <stdbool.h>
#include <stdint.h>

struct server_listener {
  void (*on_piece)(uint32_t piece, const uint8_t *bytes);
  // `failures` counts those since the last right piece. The requests are repeated if this returns.
  void (*on_failure)(int error, int failures);
};

void start_server(struct server_listener listener);
void ask_server(uint32_t piece);
bool is_asked_of_server(uint32_t piece);
bool is_damaged_on_server(uint32_t piece);
int64_t server_latency_us(void);
void tend_server(void);
