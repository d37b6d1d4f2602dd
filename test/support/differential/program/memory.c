// Steps that change memory and its map.
#include "../huge-array.h"
#include "steps.h"

#include <sys/syscall.h>
#include <sys/wait.h>

#define MAX_PAGES 48

typedef struct {
  uint8_t *start;
  size_t pages;
  bool is_split; // Linux may see several mappings here, which mremap refuses
  bool is_file;
  uint8_t protections[MAX_PAGES];
} Mapping;

typedef struct {
  Mapping *mapping;
  uint8_t *start, *protections;
  size_t count;
} Pages;

static Mapping mappings[8];
static uint8_t data[5 * PAGE] = {1}, bss[9 * PAGE];
static Bytes heap, array;

// Some changes to a file mapping bring the process home, so they are chosen less often for one.
static Mapping *mapping_to_change(void) {
  Mapping *mapping;
  do mapping = mappings + below(COUNT(mappings));
  while (mapping->is_file && below(2) != 0);
  return mapping;
}

static Pages pages_of(Mapping *mapping) {
  bool is_whole = below(3) == 0;
  size_t first = is_whole ? 0 : below(mapping->pages);
  size_t count = is_whole ? mapping->pages : 1 + below(mapping->pages - first);
  return (Pages){mapping, mapping->start + first * PAGE, mapping->protections + first, count};
}

static Pages split_pages(void) {
  Pages pages = pages_of(mapping_to_change());
  pages.mapping->is_split |= pages.count < pages.mapping->pages;
  return pages;
}

static Bytes writable_start(Pages pages) {
  size_t count = 0;
  while (count < pages.count && (pages.protections[count] & PROT_WRITE)) count++;
  return (Bytes){pages.start, count * PAGE};
}

static int random_protection(void) {
  static const int rare[] = {PROT_NONE, PROT_NONE, PROT_READ, PROT_READ, READ_WRITE | PROT_EXEC};
  return below(2) ? READ_WRITE : rare[below(COUNT(rare))];
}

static void map(Mapping *mapping, int flags, int file) {
  if (mapping->start != NULL) REQUIRE(munmap(mapping->start, mapping->pages * PAGE) == 0);
  int protection = below(2) ? READ_WRITE : random_protection();
  size_t pages = 1 + below(MAX_PAGES), offset = file < 0 ? 0 : below(MAX_PAGES) * PAGE;
  uint8_t *start = mmap(below(4) ? NULL : mapping->start, pages * PAGE, protection, flags, file, offset);
  REQUIRE(start != MAP_FAILED);
  *mapping = (Mapping){.start = start, .pages = pages, .is_file = file >= 0};
  memset(mapping->protections, protection, MAX_PAGES);
}

void prepare_memory(bool has_huge_array) {
  for (size_t index = 0; index < COUNT(mappings); index++) map(mappings + index, ANONYMOUS, -1);
  heap.start = (uint8_t *)roundup((uintptr_t)sbrk(0), PAGE);
  move_break();
  if (has_huge_array) {
    array = (Bytes){HUGE_ARRAY_START, HUGE_ARRAY_BYTES};
    REQUIRE(mmap(array.start, array.size, READ_WRITE, ANONYMOUS | MAP_FIXED_NOREPLACE, -1, 0) == array.start);
    fill(array);
  }
  for (int count = 0; count < 20; count++) write_bytes();
}

Bytes writable_bytes(void) {
  const Bytes others[] = {{data, sizeof data}, {bss, sizeof bss}, heap, array};
  Bytes all;
  do all = below(3) ? writable_start(pages_of(mappings + below(COUNT(mappings)))) : others[below(COUNT(others))];
  while (all.size == 0);
  size_t offset = below(3) ? below(all.size) : 0, size = 1 + below(below(3) ? MAX_PAGES * PAGE : 100);
  return (Bytes){all.start + offset, MIN(size, all.size - offset)};
}

void map_anonymous(void) {
  static const int flags[] = {0, 0, MAP_NORESERVE, MAP_POPULATE, MAP_STACK};
  Mapping *mapping = mapping_to_change();
  map(mapping, ANONYMOUS | flags[below(COUNT(flags))], -1);
}

void map_file(void) {
  int file = open("/proc/self/exe", O_RDONLY);
  REQUIRE(lseek(file, 0, SEEK_END) >= (off_t)(2 * MAX_PAGES * PAGE));
  map(mapping_to_change(), MAP_PRIVATE, file);
  REQUIRE(close(file) == 0);
}

void replace_pages(void) {
  Pages pages = split_pages();
  memset(pages.protections, random_protection(), pages.count);
  REQUIRE(mmap(pages.start, pages.count * PAGE, *pages.protections, ANONYMOUS | MAP_FIXED, -1, 0) == pages.start);
}

void trim_mapping(void) {
  Mapping *mapping = mapping_to_change();
  size_t count = below(mapping->pages);
  if (count == 0) return;
  mapping->pages -= count;
  if (below(2)) return REQUIRE(munmap(mapping->start + mapping->pages * PAGE, count * PAGE) == 0);
  REQUIRE(munmap(mapping->start, count * PAGE) == 0);
  mapping->start += count * PAGE;
  memmove(mapping->protections, mapping->protections + count, mapping->pages);
}

void resize_mapping(void) {
  Mapping *mapping = mapping_to_change();
  if (mapping->is_split) return;
  size_t pages = 1 + below(mapping->is_file ? mapping->pages : MAX_PAGES);
  mapping->start = mremap(mapping->start, mapping->pages * PAGE, pages * PAGE, MREMAP_MAYMOVE);
  REQUIRE(mapping->start != MAP_FAILED);
  mapping->pages = pages;
  memset(mapping->protections, *mapping->protections, pages);
}

void move_page(void) {
  Pages from = pages_of(mapping_to_change()), to = pages_of(mapping_to_change());
  if (from.mapping == to.mapping || from.mapping->is_file) return;
  REQUIRE(mremap(from.start, PAGE, PAGE, MREMAP_MAYMOVE | MREMAP_FIXED | MREMAP_DONTUNMAP, to.start) == to.start);
  *to.protections = *from.protections;
  from.mapping->is_split = to.mapping->is_split = true;
}

void protect_pages(void) {
  Pages pages = split_pages();
  memset(pages.protections, random_protection(), pages.count);
  REQUIRE(mprotect(pages.start, pages.count * PAGE, *pages.protections) == 0);
}

void discard_pages(void) {
  Pages pages = pages_of(mapping_to_change());
  if (array.size > 0 && below(4) == 0) pages.start = array.start + below(array.size / PAGE - MAX_PAGES) * PAGE;
  REQUIRE(madvise(pages.start, pages.count * PAGE, MADV_DONTNEED) == 0);
}

// Freed pages have no defined contents until they are written again.
void free_pages(void) {
  Pages pages = pages_of(mapping_to_change());
  if (pages.mapping->is_file) return;
  Bytes bytes = writable_start(pages);
  REQUIRE(madvise(bytes.start, bytes.size, MADV_FREE) == 0);
  fill(bytes);
}

void advise_pages(void) {
  static const int advice[] = {MADV_HUGEPAGE, MADV_NOHUGEPAGE, MADV_WILLNEED, MADV_RANDOM, MADV_DONTDUMP};
  Pages pages = split_pages();
  digest(madvise(pages.start, pages.count * PAGE, below(16) ? advice[below(COUNT(advice))] : MADV_PAGEOUT));
}

void probe_page(void) {
  Pages pages = pages_of(mappings + below(COUNT(mappings)));
  bool writes = below(2);
  REQUIRE(faults(pages.start + below(PAGE), writes) == !(*pages.protections & (writes ? PROT_WRITE : PROT_READ)));
}

void move_break(void) {
  heap.size = below(MAX_PAGES) * PAGE;
  REQUIRE(brk(heap.start + heap.size) == 0);
}

// malloc does this when large blocks come and go.
void churn_heap(void) {
  for (size_t count = 2 + below(20); count > 0; count--) {
    move_break();
    digest_bytes(heap);
    if (below(2)) fill(heap);
    if (below(8) == 0) digest(madvise(heap.start, below(MAX_PAGES) * PAGE, below(2) ? MADV_DONTNEED : MADV_HUGEPAGE));
    if (below(8) == 0) wait_briefly();
  }
  if (below(2)) digest(syscall(SYS_brk, 0) - (long)heap.start);
  // The kernel must not find memory beyond the break.
  else digest(madvise(heap.start + heap.size, PAGE, MADV_NORMAL));
}

static void descend(size_t depth) {
  uint8_t frame[8 * PAGE];
  Bytes used = {frame + below(7 * PAGE), PAGE};
  fill(used);
  if (depth > 0) descend(depth - 1);
  else if (below(2)) use_pipe();
  digest_bytes(used);
}

void grow_stack(void) { descend(below(below(8) ? 16 : 128)); }

void write_bytes(void) { fill(writable_bytes()); }

void clear_bytes(void) {
  Bytes bytes = writable_bytes();
  memset(bytes.start, 0, bytes.size);
}

// Linux makes a huge page of tracked memory only if all of it was written. The wait leaves time for that.
void rewrite_array(void) {
  fill(array);
  size_t offset = below(array.size);
  memset(array.start + offset, 0, below(array.size - offset));
  wait_briefly();
}

void read_memory(void) {
  for (const Mapping *mapping = mappings; mapping < mappings + COUNT(mappings); mapping++)
    for (size_t page = 0; page < mapping->pages; page++)
      if (mapping->protections[page] & PROT_READ) digest_bytes((Bytes){mapping->start + page * PAGE, PAGE});
  digest_bytes((Bytes){data, sizeof data});
  digest_bytes((Bytes){bss, sizeof bss});
  digest_bytes(heap);
  digest_bytes(array);
}

void read_in_child(void) {
  Bytes bytes = writable_bytes();
  int status;
  pid_t child = fork();
  if (child == 0) {
    uint64_t sum = 0;
    for (size_t at = 0; at < bytes.size; at++) sum = mixed(sum + bytes.start[at]);
    _exit(sum & 0xff);
  }
  REQUIRE(child > 0 && waitpid(child, &status, 0) == child);
  digest(status);
}
