// Reads, writes and watches the traced process's memory: proc_pid_mem(5), userfaultfd(2), PAGEMAP_SCAN(2const).
#include "deputy.h"

Region *regions;
size_t region_count;
int userfault = -1;
static int memory = -1, pagemap = -1;

const Region *region_at(uint64_t address) {
  for (const Region *region = regions; region < regions + region_count; region++)
    if (address >= region->start && address < region->end) return region;
  return NULL;
}

void open_memory(void) {
  if (memory < 0) memory = open_proc(process_id, "mem", O_RDWR);
  if (pagemap < 0) pagemap = open_proc(process_id, "pagemap", O_RDONLY);
}

// Returns the number of bytes that could be read. Ignores protection, and never waits for userfaultfd.
size_t read_memory(uint64_t address, void *to, size_t size) {
  ssize_t count = pread(memory, to, size, address);
  return MAX(count, 0);
}

// Ignores protection, and grows the stack.
void write_memory(uint64_t address, const void *from, size_t size) {
  if (pwrite(memory, from, size, address) != (ssize_t)size) fail("memory at %#lx cannot be written", address);
}

// Reads as the process itself would. Returns false where it would fault.
bool copy_from_process(uint64_t address, void *to, size_t size) {
  struct iovec local = {to, size}, remote = {(void *)address, size};
  return process_vm_readv(process_id, &local, 1, &remote, 1, 0) == (ssize_t)size;
}

// Writes as the process itself would. Returns false where it would fault.
bool copy_to_process(uint64_t address, const void *from, size_t size) {
  struct iovec local = {(void *)from, size}, remote = {(void *)address, size};
  return process_vm_writev(process_id, &local, 1, &remote, 1, 0) == (ssize_t)size;
}

// `tracks_writes`: the kernel marks written pages for `scan_pages`, instead of reporting faults.
void enable_userfault(int descriptor, bool tracks_writes) {
  struct uffdio_api api = {UFFD_API, tracks_writes ? UFFD_FEATURE_WP_ASYNC | UFFD_FEATURE_WP_UNPOPULATED : 0, 0};
  check(ioctl(descriptor, UFFDIO_API, &api), "userfaultfd of Linux 6.7 or newer");
}

void register_range(uint64_t start, uint64_t size, bool reports_missing) {
  uint64_t mode = UFFDIO_REGISTER_MODE_WP | (reports_missing ? UFFDIO_REGISTER_MODE_MISSING : 0);
  struct uffdio_register request = {{start, size}, mode, 0};
  check(ioctl(userfault, UFFDIO_REGISTER, &request), "UFFDIO_REGISTER");
}

void protect_range(uint64_t start, uint64_t size) {
  struct uffdio_writeprotect request = {{start, size}, UFFDIO_WRITEPROTECT_MODE_WP};
  check(ioctl(userfault, UFFDIO_WRITEPROTECT, &request), "UFFDIO_WRITEPROTECT");
}

// Finds anonymous pages that hold data. The ranges are valid until the next scan.
size_t scan_pages(PageFilter filter, uint64_t start, uint64_t end, const Range **ranges) {
  static Range *found;
  static size_t capacity;
  ScanResult results[512];
  size_t count = 0;
  ScanRequest request = {
      .size = sizeof request,
      .flags = filter == PAGES_WRITTEN_RESET ? SCAN_WP_MATCHING : 0,
      .end = end,
      .vec = (uint64_t)results,
      .vec_len = COUNT(results),
      .category_inverted = IS_FILE | IS_ZERO_PAGE,
      .category_mask = IS_FILE | IS_ZERO_PAGE | (filter == PAGES_PRESENT ? 0 : IS_WP_ALLOWED | IS_WRITTEN),
      .category_anyof_mask = IS_PRESENT | IS_SWAPPED,
  };
  for (request.start = start; request.start < end; request.start = request.walk_end) {
    size_t more = check(ioctl(pagemap, IOCTL_PAGEMAP_SCAN, &request), "PAGEMAP_SCAN of Linux 6.7 or newer");
    if (count + more > capacity) found = resize(found, (capacity = 2 * (count + more)) * sizeof(Range));
    for (size_t index = 0; index < more; index++) found[count++] = (Range){results[index].start, results[index].end};
  }
  *ranges = found;
  return count;
}

// `is_atomic`: all pages go into the current frame, so the caller must limit them.
void send_pages(const Range *ranges, size_t count, bool is_atomic) {
  static uint8_t chunk[MEGABYTE / 4];
  size_t queued = 0;
  for (const Range *range = ranges; count > 0 && range < ranges + count; range++) {
    for (uint64_t address = range->start; address < range->end; address += sizeof chunk) {
      size_t size = MIN(sizeof chunk, range->end - address);
      if (read_memory(address, chunk, size) != size) fail("memory at %#lx cannot be read", address);
      link_send((Header){.type = MSG_PAGES, .address = address, .size = size}, chunk);
      if (!is_atomic && (queued += size) >= sizeof chunk) {
        link_flush();
        queued = 0;
      }
    }
  }
}

// `is_tracked`: the pages must not count as written on this side.
void receive_pages(const Message *message, bool is_tracked) {
  write_memory(message->header.address, message->data, message->header.size);
  if (is_tracked) protect_range(message->header.address, message->header.size);
}

// Has the other side repeat a change of the memory map.
void send_memory_call(const Thread *thread, uint64_t number, const uint64_t arguments[6]) {
  uint64_t call[7] = {number};
  memcpy(call + 1, arguments, 6 * sizeof(uint64_t));
  link_send_lazily((Header){.type = MSG_MAP, .thread = thread - threads, .size = sizeof call}, call);
}
