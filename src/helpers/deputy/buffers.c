// Describes the buffers of common system calls, so that a trip can carry exactly their bytes. The table only saves
// time, since the original borrows the pages of every other buffer.
#include "buffers.h"
#include "link.h"

#include <limits.h>
#include <sys/times.h>

// Small frames let both sides encrypt and decrypt while the network carries others. Each costs a system call.
#define FRAME_BYTES (16 * 1024UL)
// With other flags, the kernel keeps using a buffer after the call, or returns more than it has filled.
#define PLAIN_SOCKET_FLAGS (MSG_DONTWAIT | MSG_WAITALL | MSG_PEEK | MSG_NOSIGNAL | MSG_MORE)
#define KERNEL_SIGSET_BYTES 8
#define KERNEL_SIGACTION_BYTES 32
#define BUFFERS(...) ((CallBuffers){{__VA_ARGS__}})

static CallBuffer path(int position) { return (CallBuffer){BUFFER_PATH, position, PATH_MAX}; }
static CallBuffer in(int position, uint64_t size) { return (CallBuffer){BUFFER_IN, position, size}; }
static CallBuffer out(int position, uint64_t size) { return (CallBuffer){BUFFER_OUT, position, size}; }
static CallBuffer result(int position, uint64_t size) { return (CallBuffer){BUFFER_RESULT, position, size}; }

// A buffer must not be listed if the kernel remembers its address to resume the call, as it does for poll(2).
CallBuffers buffers_of(const Registers *call) {
  const CallBuffers none = {0};
  uint64_t size = call_argument(call, IO_SIZE);
  bool has_plain_flags = (call_argument(call, IO_FLAGS) & ~PLAIN_SOCKET_FLAGS) == 0;
  switch (call->orig_rax) {
  case SYS_read:
  case SYS_pread64:
    return BUFFERS(result(IO_BUFFER, size));
  case SYS_recvfrom:
    return has_plain_flags ? BUFFERS(result(IO_BUFFER, size)) : none;
  case SYS_write:
  case SYS_pwrite64:
    return BUFFERS(in(IO_BUFFER, size));
  case SYS_sendto:
    return has_plain_flags ? BUFFERS(in(IO_BUFFER, size)) : none;
  case SYS_open:
  case SYS_access:
  case SYS_unlink:
    return BUFFERS(path(0));
  case SYS_openat:
  case SYS_faccessat:
  case SYS_faccessat2:
    return BUFFERS(path(1));
  case SYS_readlink:
    return BUFFERS(path(0), result(1, size));
  case SYS_stat:
  case SYS_lstat:
    return BUFFERS(path(0), out(1, sizeof(struct stat)));
  case SYS_fstat:
    return BUFFERS(out(1, sizeof(struct stat)));
  case SYS_newfstatat:
    return BUFFERS(path(1), out(2, sizeof(struct stat)));
  case SYS_statx:
    return BUFFERS(path(1), out(4, sizeof(struct statx)));
  case SYS_rt_sigprocmask:
    return BUFFERS(in(1, KERNEL_SIGSET_BYTES), out(2, KERNEL_SIGSET_BYTES));
  case SYS_rt_sigaction:
    return BUFFERS(in(1, KERNEL_SIGACTION_BYTES), out(2, KERNEL_SIGACTION_BYTES));
  case SYS_nanosleep:
    return BUFFERS(in(0, sizeof(struct timespec)));
  case SYS_clock_nanosleep:
    return BUFFERS(in(2, sizeof(struct timespec)));
  case SYS_getrusage:
    return BUFFERS(out(1, sizeof(struct rusage)));
  case SYS_times:
    return BUFFERS(out(0, sizeof(struct tms)));
  default:
    return none;
  }
}

// Copies memory of this side's process to the address `to` on the other side.
void send_bytes(uint64_t from, uint64_t size, uint64_t to) {
  uint8_t bytes[FRAME_BYTES];
  for (uint64_t at = 0; at < size; at += sizeof bytes) {
    Header header = {.type = MSG_BYTES, .address = to + at, .size = MIN(sizeof bytes, size - at)};
    if (at > 0) link_flush();
    if (read_memory(from + at, bytes, header.size) != header.size) fail("memory at %#lx cannot be read", from + at);
    link_send(header, bytes);
  }
}

// Another thread may have write-protected a buffer during its call, or unmapped it. Its bytes are then needless.
void receive_bytes(const Message *message) {
  const Header *header = &message->header;
  if (copy_to_process(header->address, message->data, header->size)) return;
  uint8_t before[FRAME_BYTES];
  write_memory(header->address, message->data, read_memory(header->address, before, MIN(header->size, sizeof before)));
}
