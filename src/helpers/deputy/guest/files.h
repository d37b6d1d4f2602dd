#pragma once
#include "../arguments.h"
#include "../delegation.h"
#include "../protocol.h"

// Bytes of delegated files in /mfs, the time that they took, and the node of the latest.
extern uint64_t data_bytes;
extern int64_t data_ns;
extern int data_node;

void report_files(void);
int open_delegated(const Message *message, Delegation *delegation);
void handle_file_message(const Message *message);
bool answer_file_call(Registers *call);
