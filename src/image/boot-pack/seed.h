#pragma once
#include <stdbool.h>

bool start_seeding(void);
