#pragma once
#include "../tracee.h"

void start_log(void);
void log_thread(const Thread *thread);
bool log_message(const Message *message);
void check_log_size(void);
void send_layout(void);
void send_state_and_log(void);
void end_log(void);
