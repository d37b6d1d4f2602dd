// The copy's side of pages.c: sends written pages while that is cheap, and otherwise lends the pages that trips need.
#include "guest.h"

// Mirroring may take this fraction of the program's CPU time.
#define BUDGET_DIVISOR 10
// Limits the credit, and with it the size of a frame.
#define MAX_CREDIT (160 * MILLISECOND)
// Gigabit Ethernet, with encryption.
#define NS_PER_BYTE 10
// For each scan here, the home makes about two.
#define SCANS_PER_TRIP 3

static bool is_mirrored = true;
static int64_t credit_ns = MAX_CREDIT, credited_cpu_ns;

// Ends the tracking of writes on both sides. The home knows it before a delegated file is used, since a trip follows.
static void unmirror(void) {
  is_mirrored = false;
  close_if_open(&userfault);
  link_send((Header){.type = MSG_UNMIRROR}, NULL);
}

// The copy is complete, and equals the original.
void start_tracking(void) {
  const Range *ranges;
  if (setup.is_mirrored) scan_pages(PAGES_WRITTEN_RESET, 0, USER_TOP, &ranges);
  else unmirror();
}

// mremap(2) takes only a single mapping, and the copy may have several where the original has one.
static void move_in_parts(const Thread *thread, uint64_t from, uint64_t size, uint64_t to) {
  long result = INJECT(thread, mremap, from, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, to);
  if (result == -EFAULT && size > PAGE) {
    uint64_t half = PAGE_DOWN(size / 2);
    move_in_parts(thread, from, half, to);
    move_in_parts(thread, from + half, size - half, to + half);
  } else {
    check_call(result, "mremap");
  }
}

static long grow_in_parts(const Thread *thread, uint64_t from, uint64_t size, uint64_t new_size, uint64_t to) {
  if (to != from) move_in_parts(thread, from, size, to);
  MUST_INJECT(thread, mremap, to + size - PAGE, PAGE, new_size - size + PAGE);
  return to;
}

void repeat_memory_call(const Thread *thread, const Message *message) {
  uint64_t call[7];
  payload(message, call, sizeof call);
  Registers checked = {.orig_rax = call[0], .rdx = call[3]};
  if (!is_memory_call(&checked)) fail("system call %lu is no memory call", call[0]);
  long result = inject_call(thread, call[0], call + 1);
  memory_allowance--;
  if (result == -EFAULT && call[0] == SYS_mremap) result = grow_in_parts(thread, call[1], call[2], call[3], call[5]);
  // The original has got the same error for a range with a hole.
  if (result == -ENOMEM && (call[0] == SYS_mprotect || call[0] == SYS_madvise)) return;
  check_call(result, "a change of the memory map");
  if (!is_mirrored || (call[0] != SYS_mmap && call[0] != SYS_mremap)) return;
  const Range *ranges;
  uint64_t size = PAGE_UP(call[0] == SYS_mmap ? call[2] : call[3]);
  register_range(result, size, false);
  scan_pages(PAGES_WRITTEN_RESET, result, result + size, &ranges);
}

// Scans for written pages, and returns the time that mirroring them would take.
static int64_t cost_of_written(PageFilter filter, const Range **ranges, size_t *count) {
  int64_t cpu_ns = clock_ns(PROCESS_CPU_CLOCK(process_id)), began = clock_ns(CLOCK_THREAD_CPUTIME_ID);
  credit_ns = MIN(MAX_CREDIT, credit_ns + (cpu_ns - credited_cpu_ns) / BUDGET_DIVISOR);
  credited_cpu_ns = cpu_ns;
  *count = scan_pages(filter, 0, USER_TOP, ranges);
  int64_t cost = SCANS_PER_TRIP * (clock_ns(CLOCK_THREAD_CPUTIME_ID) - began);
  for (size_t index = 0; index < *count; index++) cost += NS_PER_BYTE * ((*ranges)[index].end - (*ranges)[index].start);
  return cost;
}

// Returns true if a trip could update the original now, with credit to spare.
bool is_checkpoint_affordable(void) {
  const Range *ranges;
  size_t count;
  if (!is_mirrored || thread_count > 1) return false;
  int64_t cost = cost_of_written(PAGES_WRITTEN, &ranges, &count);
  return 2 * cost <= credit_ns;
}

// Counts bytes that cross the network only for the sake of mirroring. Returns false if that has ended.
bool charge_mirroring(uint64_t bytes) {
  if (is_mirrored) credit_ns -= NS_PER_BYTE * (int64_t)bytes;
  return is_mirrored;
}

// Returns false if the pages are too many. Other threads would keep writing, so only a single one is mirrored.
static bool mirror(void) {
  const Range *ranges;
  size_t count;
  if (thread_count > 1) return false;
  int64_t cost = cost_of_written(PAGES_WRITTEN_RESET, &ranges, &count);
  credit_ns -= cost;
  if (credit_ns >= 0) send_pages(ranges, count, true);
  return credit_ns >= 0;
}

// Precedes a trip. The data of a write goes along, which saves the fetch.
void send_written_memory(const Registers *call) {
  if (is_mirrored && mirror()) return;
  if (is_mirrored) unmirror();
  Range output = output_buffer(call);
  send_changes(output);
  const Region *region = region_at(output.start);
  if (output.end > output.start && (region == NULL || is_owned(region)))
    lend(PAGE_DOWN(output.start), MIN(PAGE_UP(output.end) - PAGE_DOWN(output.start), MEGABYTE));
}

// Skips pages that are lent already: their message is on its way.
void lend(uint64_t start, uint64_t size) {
  static uint8_t data[MEGABYTE];
  for (uint64_t end = start + MIN(size, sizeof data); start < end; start += PAGE) {
    size_t wanted = 0;
    while (start + wanted < end && !has_twin(start + wanted)) wanted += PAGE;
    if (wanted == 0) continue;
    size_t got = read_memory(start, data, wanted);
    // The original has mapped a page that the copy is about to map, so it is still empty.
    if (got == 0) memset(data, 0, got = PAGE);
    add_twins(start, data, got);
    link_send((Header){.type = MSG_LEND, .address = start, .size = got}, data);
    if (got < wanted) return;
    start += got;
  }
}

static void return_range(uint64_t start, uint64_t end) {
  const Range *ranges;
  if (start <= GADGET_PAGE && GADGET_PAGE < end) {
    return_range(start, GADGET_PAGE);
    start = GADGET_END;
  }
  size_t count = scan_pages(is_mirrored ? PAGES_WRITTEN : PAGES_PRESENT, start, end, &ranges);
  send_pages(ranges, count, false);
  if (count > 0 && !is_mirrored) link_flush();
}

// Sends the pages that the original lacks, from everything between the regions that the copy does not own.
void return_memory(void) {
  uint64_t start = 0;
  for (const Region *region = regions; region < regions + region_count; region++) {
    if (is_owned(region)) continue;
    return_range(start, region->start);
    start = region->end;
  }
  return_range(start, USER_TOP);
}
