// Changes the copy's anonymous memory without a trip. The original repeats each change later, in the same order, when
// it is too late to report an error. So this is limited to calls that cannot fail there, and every other one is a trip.
#include "anonymous.h"
#include "../call-table.h"
#include "../twins.h"
#include "guards.h"
#include "layout.h"
#include "record.h"
#include "state.h"

// A home refuses only requests that exceed all its memory.
#define MAX_BYTES (64 * MEGABYTE)
// Above any usual vm.mmap_min_addr.
#define LOWEST_ADDRESS MEGABYTE

// A stack grows on each side by itself, so the two maps are equal only below this address.
static uint64_t ceiling(void) {
  uint64_t end = 0;
  for (const Region *region = regions; region < regions + region_count && !region->is_stack; region++)
    if (is_owned(region)) end = region->end;
  return end;
}

// Returns true if the original may be changing the map, or may have a page of this range.
static bool is_contested(uint64_t start, uint64_t end) {
  Range lent;
  EACH_THREAD(thread) {
    if (thread->state == TRAVELLING && is_memory_call(&thread->context.registers)) return true;
  }
  return next_twin_run(start, &lent) && lent.start < end;
}

// Somebody may have lowered a limit of the original just now. The process would die of that, so only its user may take
// the risk.
static bool may_exceed_limit(uint64_t number, const uint64_t arguments[6]) {
  return number == SYS_mmap || (number == SYS_mprotect && (arguments[MEMORY_PROTECTION] & PROT_WRITE));
}

// Makes the arguments independent of the node. Returns false if the home must decide.
static bool settle(uint64_t number, uint64_t arguments[6]) {
  uint64_t size = arguments[MEMORY_SIZE], flags = arguments[MEMORY_FLAGS], advice = arguments[MEMORY_ADVICE];
  switch (number) {
  case SYS_mmap:
    if ((flags & ~(MAP_FIXED | MAP_NORESERVE | MAP_STACK)) != (MAP_PRIVATE | MAP_ANONYMOUS)) return false;
    if (!(flags & MAP_FIXED)) {
      arguments[MEMORY_FLAGS] |= MAP_FIXED_NOREPLACE;
      if (arguments[MEMORY_START] == 0 && size <= guest.freed.end - guest.freed.start)
        arguments[MEMORY_START] = guest.freed.end -= size;
    }
    // fall through
  case SYS_mprotect:
    return (arguments[MEMORY_PROTECTION] & ~(PROT_READ | PROT_WRITE)) == 0;
  case SYS_madvise:
    if (advice == MADV_FREE) advice = arguments[MEMORY_ADVICE] = MADV_DONTNEED;
    return advice == MADV_DONTNEED || advice == MADV_DONTFORK || advice == MADV_HUGEPAGE || advice == MADV_NOHUGEPAGE;
  default:
    return number == SYS_munmap;
  }
}

// Returns true if the registers now hold the call's result. A call that fails here is made again on a trip.
bool answer_memory_call(Thread *thread, Registers *call) {
  uint64_t number = call->orig_rax, arguments[6] = CALL_ARGUMENTS(call), size = arguments[MEMORY_SIZE];
  arguments[MEMORY_SIZE] = PAGE_UP(size);
  arguments[MEMORY_DESCRIPTOR] = -1;
  if (!guest.setup.is_asked && may_exceed_limit(number, arguments)) return false;
  if (guest.memory_allowance <= 0 || size > MAX_BYTES || !settle(number, arguments)) return false;
  uint64_t start = arguments[MEMORY_START], end = start + PAGE_UP(size);
  if (start < LOWEST_ADDRESS || start >= end || end > ceiling() || overlaps(start, end - start, REGION_DATA) ||
      is_contested(start, end))
    return false;
  uint64_t unreserved[6];
  memcpy(unreserved, arguments, sizeof unreserved);
  unreserved[MEMORY_FLAGS] |= MAP_NORESERVE;
  long result = inject_call(thread, number, unreserved);
  guest.is_layout_stale |= number != SYS_madvise;
  if (result < 0 && result != -EEXIST) note_unrepeatable(); // another kernel might succeed
  if (result < 0) return false;
  if (number == SYS_munmap && start >= GADGET_END) guest.freed = (Range){start, end};
  // The original has no page to discard.
  if (number != SYS_madvise || arguments[MEMORY_ADVICE] != MADV_DONTNEED) {
    guest.memory_allowance--;
    check_repeatable(thread);
    send_memory_call(thread, number, arguments);
  }
  call->rax = result;
  call->orig_rax = -1;
  return true;
}
