#pragma once
#include "../protocol.h"

extern int64_t sibling_ns; // the part of the arrival that went into waiting for siblings and copying from them

void copy_from_sibling(const char *home_address, const Message *message);
void finish_inherited(void);
