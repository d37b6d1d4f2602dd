#pragma once
#include <stdbool.h>
#include <stdint.h>

bool start_seeding(void);
void offer_piece(uint32_t piece);
