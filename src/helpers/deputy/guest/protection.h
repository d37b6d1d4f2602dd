#pragma once
#include "../system.h"

void end_protection(void);
bool may_read_file(void);
bool may_write_file(uint64_t bytes);
