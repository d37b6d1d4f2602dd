// Decides whether the original can exit without its memory. At an exit the kernel waits for no missing page, but it
// releases the mutexes in the thread's robust list, and clears its tid: set_robust_list(2), set_tid_address(2).
#include "guest.h"

#include <linux/futex.h>

// The thread must be stopped.
static bool may_hold_robust_mutex(const Thread *thread) {
  uint64_t address = thread->context.robust_list;
  struct robust_list_head head;
  return address != 0 && (!copy_from_process(address, &head, sizeof head) || (uint64_t)head.list.next != address ||
                          head.list_op_pending != NULL);
}

// Returns true if the thread is about to call exit(2), and the others can stay here.
bool can_exit_alone(const Thread *thread) {
  const Context *context = &thread->context;
  if (context->registers.orig_rax != SYS_exit || thread == threads || may_hold_robust_mutex(thread)) return false;
  pid_t tid;
  return context->tid_address == 0 || (!overlaps(context->tid_address, sizeof tid, REGION_FILE) &&
                                       copy_from_process(context->tid_address, &tid, sizeof tid));
}

void lend_tid_address(const Thread *thread) {
  const Context *context = &thread->context;
  if (context->registers.orig_rax == SYS_exit && context->tid_address != 0) lend(PAGE_DOWN(context->tid_address), PAGE);
}

// Returns a thread that is about to call exit_group(2), unless the memory must go home first. All must be stopped.
Thread *find_group_exit(void) {
  Thread *exiting = NULL;
  EACH_THREAD(thread) {
    const Registers *call = &thread->context.registers;
    if (may_hold_robust_mutex(thread)) return NULL;
    if (call->orig_rax == SYS_exit_group && is_in_call(call)) exiting = thread;
  }
  return exiting;
}
