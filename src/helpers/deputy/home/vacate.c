// Takes the original's private memory away for a stay, and puts it back.
//
// userfaultfd cannot report missing pages of a file mapping. So the writable ones wait at another address, the shelf,
// and anonymous memory stands in for them.
#include "vacate.h"
#include "../memory.h"
#include "../twins.h"
#include "image.h"
#include "pages.h"
#include "recall.h"

#include <linux/userfaultfd.h>

// The original drops what the checkpoint has taken in batches of this size.
#define DROP_BYTES (4 * MEGABYTE)

static Range shelf;
static bool is_gadget_reserved;
static uint64_t shelved_end;
static uint64_t dropped_until;

// Returns the address space that the tracer has added to the original.
uint64_t shelf_bytes(void) { return shelf.end - shelf.start + GADGET_END - GADGET_PAGE; }

// Reserves the shelf, as a region that only the original accesses. It is writable, so that it counts towards the
// process's limits as the stand-ins will.
void reserve_shelf(void) {
  // The kernel must not give the program the addresses that the copy keeps for itself. They serve as scratch memory.
  uint64_t flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE;
  is_gadget_reserved = INJECT(threads, mmap, GADGET_PAGE, GADGET_END - GADGET_PAGE, PROT_READ | PROT_WRITE,
                              flags | MAP_FIXED_NOREPLACE, -1) > 0;
  uint64_t size = PAGE;
  EACH_REGION(region) size += region->kind == REGION_DATA ? region->end - region->start : 0;
  if (!is_gadget_reserved) fail(NEAR_MEMORY_LIMIT);
  long start = INJECT(threads, mmap, GADGET_END, size, PROT_READ | PROT_WRITE, flags, -1);
  if (start < 0) fail(NEAR_MEMORY_LIMIT);
  shelf = (Range){start, start + size};
  shelved_end = start;
  size_t index = first_region_above(start) - regions;
  regions = resize(regions, (region_count + 1) * sizeof *regions);
  memmove(regions + index + 1, regions + index, (region_count++ - index) * sizeof *regions);
  regions[index] = (Region){.start = shelf.start, .end = shelf.end, .kind = REGION_HOME};
}

// Returns how much more memory the home needs with a checkpoint: the original's pages stay in use if they are on the
// shelf, or shared with a parent or child, and those in swap are read in.
uint64_t checkpoint_surplus(void) {
  const char *sums = read_proc(process_id, "smaps_rollup");
  const char *all = strstr(sums, "\nAnonymous:"), *own = strstr(sums, "\nPrivate_Dirty:");
  if (all == NULL || own == NULL) fail("its memory cannot be measured");
  long shared_kb = atol(strchr(all, ':') + 1) - atol(strchr(own, ':') + 1);
  return shelf_bytes() + 1024 * (MAX(shared_kb, 0) + proc_field(process_id, "status", "\nVmSwap:"));
}

static void move_mapping(uint64_t from, uint64_t size, uint64_t to) {
  MUST_INJECT(threads, mremap, from, size, size, MREMAP_MAYMOVE | MREMAP_FIXED, to);
}

static void move_to_image(const Message *pages) {
  uint64_t end = pages->header.address + pages->header.size;
  image_add(pages);
  if (end - dropped_until < DROP_BYTES) return;
  drop_pages(threads, dropped_until, end - dropped_until);
  dropped_until = end;
}

static void send_anonymous(const Region *region) {
  uint64_t size = region->end - region->start;
  const PageRun *run;
  // A write by another process, such as an MPI rank, waits until the page has been fetched back.
  register_range(region->start, size, true);
  protect_range(region->start, size);
  dropped_until = region->start;
  size_t count = scan_pages(region->start, region->end, &run);
  for (size_t index = 0; index < count; index++)
    send_pages(run[index].start, run[index].end, protection == PROTECTION_NONE ? NULL : move_to_image);
  if (count > 0 && protection != PROTECTION_NONE) drop_pages(threads, region->start, size);
}

static void send_and_shelve(const Region *region) {
  uint64_t size = region->end - region->start, flags = MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE;
  send_pages(region->start, region->end, protection == PROTECTION_NONE ? NULL : image_add);
  move_mapping(region->start, size, shelved_end);
  shelved_end += size;
  MUST_INJECT(threads, mmap, region->start, size, region->protection, flags, -1);
  register_range(region->start, size, true);
}

// Sends the memory, and moves it into the first checkpoint if the stay is protected. `cancel_departure` undoes this.
void send_memory(void) {
  EACH_REGION(region) {
    if (region->kind == REGION_ANONYMOUS) send_anonymous(region);
    if (region->kind == REGION_DATA) send_and_shelve(region);
  }
}

// The copy is complete.
void vacate_original(void) {
  image_commit();
  EACH_REGION(region) {
    if (is_owned(region)) drop_pages(threads, region->start, region->end - region->start);
  }
}

// Leaves the pages that the original has. Lent ones are current, and another process may have written to them.
static void put_back(uint64_t start, const uint8_t *data, size_t size) {
  struct uffdio_copy request = {.dst = start, .src = (uint64_t)data, .len = size};
  if (ioctl(userfault, UFFDIO_COPY, &request) == 0) return;
  if (size > PAGE) {
    for (size_t at = 0; at < size; at += PAGE) put_back(start + at, data + at, PAGE);
  } else if (errno != EEXIST) {
    read_memory(start, &(char){0}, 1); // grows the stack
    check(ioctl(userfault, UFFDIO_COPY, &request), "its memory cannot be restored");
  }
}

void restore_pages(const Message *pages) {
  if (pages->header.size % PAGE != 0) fail("a page is incomplete");
  put_back(pages->header.address, pages->data, pages->header.size);
}

// Writes only the pages that differ, so that the others remain the file's. One beyond the file's end is gone.
static void copy_changes(uint64_t from, uint64_t size, uint64_t to) {
  uint8_t now[PAGE], before[PAGE];
  for (uint64_t at = 0; at < size; at += PAGE) {
    if (read_memory(from + at, now, PAGE) != PAGE) fail("memory at %#lx cannot be read", from + at);
    if (read_memory(to + at, before, PAGE) == PAGE && memcmp(now, before, PAGE) != 0) write_memory(to + at, now, PAGE);
  }
}

static void clear_shelf(bool has_changes) {
  uint64_t at = shelf.start;
  close_if_open(&userfault);
  forget_twins(0, USER_TOP);
  EACH_REGION(region) {
    uint64_t size = region->end - region->start;
    if (region->kind != REGION_DATA || at >= shelved_end) continue;
    if (has_changes) copy_changes(region->start, size, at);
    move_mapping(at, size, region->start);
    at += size;
  }
  if (shelf.end > 0) MUST_INJECT(threads, munmap, shelf.start, shelf.end - shelf.start);
  if (is_gadget_reserved) MUST_INJECT(threads, munmap, GADGET_PAGE, GADGET_END - GADGET_PAGE);
  is_gadget_reserved = false;
  shelf = (Range){0};
  shelved_end = 0;
}

// Gives the original the memory of the latest checkpoint. That of an unprotected stay is in place already.
void refill_original(void) {
  image_drain(restore_pages);
  clear_shelf(true);
}

static void restore_anonymous(const Message *pages) {
  for (size_t at = 0; at < pages->header.size; at += PAGE) {
    uint64_t page = pages->header.address + at;
    if (region_at(page)->kind == REGION_ANONYMOUS) put_back(page, pages->data + at, PAGE);
  }
}

void cancel_departure(void) {
  image_commit();
  image_drain(restore_anonymous);
  clear_shelf(false);
}
