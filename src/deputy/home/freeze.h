// Controls the original between stays.
//
// `freeze` stops all threads at points where a copy can go on, and saves their registers. From then on the process dies
// with its tracer, until `release` lets it run again. While `must_stay_attached` holds, the tracer then follows
// the process at home, stopping at each system call. `detach` and `attach_again` make room for
// another tracer, such as CRIU.
#pragma once
#include "../system.h"

bool must_stay_attached(void);
bool is_attached(void);
void detach(void);
void attach_again(void);
void follow(void);
void freeze(void);
void release(void);
