// Takes the original's private memory away for a stay, and puts it back.
#include "vacate.h"
#include "../calls.h"
#include "image.h"
#include "inherited.h"
#include "pages.h"
#include "shelf.h"

#include <linux/userfaultfd.h>

static uint64_t dropped_until;

// Returns how much more memory the home needs with a checkpoint: the original's pages stay in use if they are on the
// shelf, or shared with a parent or child, and those in swap are read in. Inherited memory counts once, for a replay.
uint64_t checkpoint_surplus(void) {
  const char *sums = read_proc(process_id, "smaps_rollup");
  const char *all = strstr(sums, "\nAnonymous:"), *own = strstr(sums, "\nPrivate_Dirty:");
  if (all == NULL || own == NULL) fail("its memory cannot be measured");
  long shared_kb = atol(strchr(all, ':') + 1) - atol(strchr(own, ':') + 1);
  EACH_REGION(region) shared_kb -= region->is_inherited ? size_of(region) / 1024 : 0;
  return shelf_bytes() + 1024 * (MAX(shared_kb, 0) + proc_field(process_id, "status", "\nVmSwap:"));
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

static void send_and_shelve(Region *region) {
  if (region->is_inherited) send_inherited(region);
  else send_pages(region->start, region->end, protection == PROTECTION_NONE ? NULL : image_add);
  shelve(threads, region);
  if (region->is_inherited && protection != PROTECTION_NONE) image_add_inherited(region->start, region->end);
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
  uint64_t start = pages->header.address, size = pages->header.size;
  if (start % PAGE != 0 || size % PAGE != 0) fail("a page is incomplete");
  if (!overlaps(start, size, REGION_DATA)) return put_back(start, pages->data, size);
  for (size_t at = 0; at < size; at += PAGE)
    if (!keep_inherited_page(start + at, pages->data + at)) put_back(start + at, pages->data + at, PAGE);
}

// Gives the original the memory of the latest checkpoint. That of an unprotected stay is in place already.
void refill_original(void) {
  image_leave_inherited();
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
