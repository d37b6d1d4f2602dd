#pragma once
#include "../tracee.h"

bool answer_memory_call(Thread *thread, Registers *call);
