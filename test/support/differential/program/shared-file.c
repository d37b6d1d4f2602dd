// Steps on a read-only mapping, whose pages a guest copies until the file changes. A private one shows changes too.
#include "steps.h"

#define FILE_PAGES 64

static char path[] = "/dev/shm/random-steps-XXXXXX";
static Bytes mapped;

static void remove_file(void) { unlink(path); }

void prepare_shared_file(void) {
  int file = mkstemp(path);
  REQUIRE(file >= 0 && atexit(remove_file) == 0);
  for (size_t page = 0; page < FILE_PAGES; page++) REQUIRE(pwrite(file, &page, sizeof page, page * PAGE) > 0);
  REQUIRE(close(file) == 0);
}

void map_shared_file(void) {
  int file = open(path, O_RDONLY), sharing = below(2) ? MAP_SHARED : MAP_PRIVATE;
  if (mapped.size > 0) REQUIRE(munmap(mapped.start, mapped.size) == 0);
  mapped.size = (FILE_PAGES / 4 + below(FILE_PAGES / 2)) * PAGE;
  mapped.start = mmap(NULL, mapped.size, PROT_READ, sharing, file, below(FILE_PAGES / 4) * PAGE);
  REQUIRE(mapped.start != MAP_FAILED && close(file) == 0);
}

void read_shared_file(void) {
  for (size_t at = 0; at < mapped.size; at += PAGE) digest(mapped.start[at]);
}

// `choice` selects the page and the byte.
void write_shared_file(uint64_t choice) {
  int file = open(path, O_WRONLY);
  uint8_t byte = choice / FILE_PAGES;
  REQUIRE(pwrite(file, &byte, 1, choice % FILE_PAGES * PAGE) == 1 && close(file) == 0);
}

void change_shared_file(void) { write_shared_file(below(UINT32_MAX)); }
