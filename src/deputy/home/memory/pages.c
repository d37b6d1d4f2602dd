// Provides the original with the memory that its trips need. It has dropped its pages, and userfaultfd fetches those
// that a trip touches.
#include "pages.h"
#include "../../link.h"
#include "../../memory.h"
#include "../../twins.h"
#include "../stay.h"

#include <linux/userfaultfd.h>

// Lent pages that the original keeps between trips. Each is compared with its twin on every trip.
#define MAX_KEPT_PAGES 16
// They are given back after this many trips without a fetch, since most calls need none of them.
#define MAX_KEPT_TRIPS 32
#define MAX_READ_AHEAD_PAGES 256

static int64_t fetching_since;
static int trips_since_fetch;
static Range command_line;

// The command line stays lent, for ps(1).
void keep_lent(Range range) { command_line = range; }

void drop_pages(const Thread *thread, uint64_t start, uint64_t size) {
  MUST_INJECT(thread, madvise, start, size, MADV_DONTNEED_LOCKED);
}

static void wake(uint64_t start, uint64_t size) {
  check(ioctl(userfault, UFFDIO_WAKE, &(struct uffdio_range){start, size}), "UFFDIO_WAKE");
}

void serve_faults(void) {
  struct uffd_msg faults[16];
  ssize_t size = read(userfault, faults, sizeof faults);
  for (ssize_t index = 0; index < size / (ssize_t)sizeof faults[0]; index++) {
    uint64_t page = PAGE_DOWN(faults[index].arg.pagefault.address), count = 1;
    while (count < MAX_READ_AHEAD_PAGES && has_twin(page - count * PAGE)) count++;
    if (has_twin(page)) {
      wake(page, PAGE);
      continue;
    }
    link_send((Header){.type = MSG_FETCH, .address = page, .value = count * PAGE}, NULL);
    fetching_since = clock_ns(CLOCK_MONOTONIC);
  }
}

// Installs lent pages. Those that lie outside the copy's memory are given back.
static void install(uint64_t start, const uint8_t *data, size_t size) {
  struct uffdio_copy request = {.dst = start, .src = (uint64_t)data, .len = size};
  if (ioctl(userfault, UFFDIO_COPY, &request) == 0) {
    add_twins(start, data, size);
  } else if (errno != ENOENT) {
    check(-1, "UFFDIO_COPY");
  } else if (size > PAGE) {
    size_t half = PAGE_DOWN(size / 2);
    install(start, data, half);
    install(start + half, data + half, size - half);
  } else {
    link_send((Header){.type = MSG_FORGET, .address = start, .value = PAGE}, NULL);
    wake(start, PAGE);
  }
}

void handle_page_message(const Message *message) {
  switch (message->header.type) {
  case MSG_LEND:
    install(message->header.address, message->data, message->header.size);
    if (fetching_since != 0) stay.fetch_ns += clock_ns(CLOCK_MONOTONIC) - fetching_since;
    fetching_since = trips_since_fetch = 0;
    break;
  case MSG_CHANGES:
    apply_changes(message);
    break;
  default:
    fail("message %u is unexpected", message->header.type);
  }
}

// Finds the next run of lent pages apart from the command line.
static bool next_droppable_run(uint64_t from, Range *run) {
  if (from >= command_line.start && from < command_line.end) from = command_line.end;
  if (!next_twin_run(from, run)) return false;
  if (run->start >= command_line.start && run->start < command_line.end) return next_droppable_run(run->start, run);
  if (run->start < command_line.start) run->end = MIN(run->end, command_line.start);
  return true;
}

// Drops the lent pages. They are write-protected first, since the call of another thread might write between the
// comparison and the drop.
void give_back(const Thread *thread) {
  for (Range run = {0}; thread_count > 1 && next_droppable_run(run.end, &run);)
    protect_range(run.start, run.end - run.start);
  send_changes((Range){0});
  for (Range run = {0}; next_droppable_run(run.end, &run);) {
    link_send((Header){.type = MSG_FORGET, .address = run.start, .value = run.end - run.start}, NULL);
    forget_twins(run.start, run.end - run.start);
    drop_pages(thread, run.start, run.end - run.start);
  }
}

// The copy keeps filling lent pages from a file, and every trip would carry them.
void give_back_soon(void) { trips_since_fetch = MAX_KEPT_TRIPS; }

// Sends what a trip has written.
void return_changes(const Thread *thread) {
  if (trips_since_fetch++ < MAX_KEPT_TRIPS && twin_count <= MAX_KEPT_PAGES) return send_changes((Range){0});
  give_back(thread);
  trips_since_fetch = 0;
}
