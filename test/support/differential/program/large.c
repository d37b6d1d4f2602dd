// Steps with much memory, of which the program uses little or nothing for itself.
#include "steps.h"

#include <sys/uio.h>

// More than a stay may send in one call or before a signal handler, and than budgets.ts allows.
#define LARGE (72UL << 20)
#define SPARSE (16UL << 30)
#define RECORD_BYTES 50000
#define USED_PAGES 8

static uint8_t *sparse, *file_copy, *records[LARGE / RECORD_BYTES];

static uint8_t *map_large(size_t size, int flags, int file) {
  uint8_t *start = mmap(NULL, size, READ_WRITE, flags | MAP_NORESERVE, file, 0);
  // A huge page would make each touched byte a large part of the budget.
  REQUIRE(start != MAP_FAILED && (madvise(start, size, MADV_NOHUGEPAGE) == 0 || errno == EINVAL));
  return start;
}

static void change_byte(uint8_t *start, size_t size) {
  uint8_t *byte = start + below(USED_PAGES) * (size / USED_PAGES);
  digest(*byte);
  if (below(2)) *byte = below(256);
}

void prepare_sparse(void) {
  int file = open("/tmp", O_TMPFILE | O_RDWR, 0600);
  REQUIRE(ftruncate(file, LARGE) == 0);
  file_copy = map_large(LARGE, MAP_PRIVATE, file);
  sparse = map_large(SPARSE, ANONYMOUS, -1);
  REQUIRE(close(file) == 0);
}

void use_sparse(void) {
  change_byte(sparse, SPARSE);
  change_byte(file_copy, LARGE);
}

// These come from the heap, and the other process inherits them.
void prepare_records(void) {
  for (size_t index = 0; index < COUNT(records); index++) {
    REQUIRE((records[index] = malloc(RECORD_BYTES)) != NULL);
    memset(records[index], index | 1, RECORD_BYTES);
  }
}

void use_records(void) { change_byte(records[below(USED_PAGES) * (COUNT(records) / USED_PAGES)], RECORD_BYTES); }

void write_large_block(void) {
  uint8_t *block = map_large(LARGE, ANONYMOUS, -1), last;
  struct iovec parts[] = {{block, PAGE}, {block + PAGE, LARGE - PAGE}};
  int file = memfd_create("block", 0), way = below(3);
  stop_ticks();
  block[LARGE - 1] = below(256);
  ssize_t count = way == 0   ? write(file, block, LARGE)
                  : way == 1 ? writev(file, parts, COUNT(parts))
                             : pwritev(file, parts, COUNT(parts), 0);
  REQUIRE(count == LARGE && pread(file, &last, 1, LARGE - 1) == 1 && close(file) == 0 && munmap(block, LARGE) == 0);
  digest(last);
}

// The signal finds much memory that the home's checkpoint lacks.
void interrupt_large_work(void) {
  uint8_t *block = map_large(LARGE, ANONYMOUS, -1);
  work_until_interrupt((Bytes){block, LARGE});
  REQUIRE(munmap(block, LARGE) == 0);
}
