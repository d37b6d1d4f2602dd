// Borrows pages from the copy for the original's system calls.
//
// The original's private memory is missing during a stay, and registered with a userfaultfd. When a call touches a
// page, `serve_faults` asks the guest for it, and the call goes on once it has arrived. At the end of a trip,
// `return_changes` sends back what the call has written. A few pages stay lent for the next trips; the others are
// dropped again.
#pragma once
#include "../../tracee.h"

// Pages that have been copied elsewhere are dropped in batches of this size.
#define DROP_BYTES (4 * MEGABYTE)

void keep_lent(Range range);
void drop_pages(const Thread *thread, uint64_t start, uint64_t size);
void serve_faults(void);
void handle_page_message(const Message *message);
void give_back(const Thread *thread);
void give_back_soon(void);
void return_changes(const Thread *thread);
