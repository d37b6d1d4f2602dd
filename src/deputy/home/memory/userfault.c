// Lends /dev/userfaultfd to the frozen original, and takes the descriptor that it creates. See userfaultfd(2).
#include "userfault.h"
#include "../../linux.h"
#include "../../memory.h"
#include "../sharers.h"

#include <linux/audit.h>
#include <sys/prctl.h>

#define CHECKED_CALL(name, ...) checked_call(SYS_##name, (uint64_t[6]){__VA_ARGS__})

// The descriptors that the original gets, in this order.
enum { SENDER, RECEIVER, DEVICE, DESCRIPTOR_COUNT };

typedef struct {
  struct cmsghdr header;
  int descriptor;
} Rights;

bool holds_userfault_device;

// Like `inject_call`, but fails before the thread makes any other call.
static long checked_call(long number, const uint64_t arguments[6]) {
  struct __ptrace_syscall_info call = {0};
  enter_call(threads, number, arguments);
  trace(threads, PTRACE_GET_SYSCALL_INFO, sizeof call, (uint64_t)&call);
  if (call.arch != AUDIT_ARCH_X86_64 || call.entry.nr != (uint64_t)number ||
      memcmp(call.entry.args, arguments, sizeof call.entry.args) != 0)
    fail("its vDSO has been changed");
  return make_entered_call(threads);
}

// Linux always allocates the lowest free descriptor.
static void find_free_descriptors(int numbers[DESCRIPTOR_COUNT]) {
  int directory = open_proc(process_id, "fd", O_RDONLY | O_DIRECTORY);
  for (int number = 0, count = 0; count < DESCRIPTOR_COUNT; number++) {
    char name[16];
    snprintf(name, sizeof name, "%d", number);
    if (fstatat(directory, name, &(struct stat){0}, AT_SYMLINK_NOFOLLOW) != 0) numbers[count++] = number;
  }
  close(directory);
}

// Sends the device through the original's socket `sender`.
static bool send_device(int sender) {
  Rights rights = {{CMSG_LEN(sizeof(int)), SOL_SOCKET, SCM_RIGHTS}, open("/dev/userfaultfd", O_RDWR | O_CLOEXEC)};
  struct msghdr message = {.msg_control = &rights, .msg_controllen = sizeof rights};
  int socket = take_descriptor(sender);
  bool is_sent = sendmsg(socket, &message, 0) == 0;
  close_if_open(&socket);
  close_if_open(&rights.descriptor);
  return is_sent;
}

// Returns the tracer's descriptor, or -1. The original keeps none.
static int create_userfault(uint64_t scratch) {
  int numbers[DESCRIPTOR_COUNT];
  find_free_descriptors(numbers);
  if (CHECKED_CALL(socketpair, AF_UNIX, SOCK_DGRAM, 0, scratch) < 0) return -1;
  struct msghdr message = {.msg_control = (void *)(scratch + sizeof message), .msg_controllen = sizeof(Rights)};
  write_memory(scratch, &message, sizeof message);
  holds_userfault_device = true;
  if (send_device(numbers[SENDER])) CHECKED_CALL(recvmsg, numbers[RECEIVER], scratch, MSG_DONTWAIT);
  CHECKED_CALL(close, numbers[SENDER]);
  CHECKED_CALL(close, numbers[RECEIVER]);
  // This fails with EBADF if the device has not arrived.
  int theirs = CHECKED_CALL(ioctl, numbers[DEVICE], USERFAULTFD_IOC_NEW, O_CLOEXEC | O_NONBLOCK);
  int ours = theirs < 0 ? -1 : take_descriptor(theirs);
  if (theirs >= 0) CHECKED_CALL(close, theirs);
  CHECKED_CALL(close, numbers[DEVICE]);
  holds_userfault_device = false;
  return ours;
}

// Sets `userfault`, to -1 if it cannot be had. `scratch`: a page of the original.
void obtain_userfault(uint64_t scratch) {
  if (has_sharer()) fail("it shares its memory or its descriptors with another process");
  bool is_dumpable = CHECKED_CALL(prctl, PR_GET_DUMPABLE) == DUMPABLE_BY_USER;
  if (is_dumpable) check_call(CHECKED_CALL(prctl, PR_SET_DUMPABLE, 0), "prctl");
  userfault = create_userfault(scratch);
  if (is_dumpable) check_call(CHECKED_CALL(prctl, PR_SET_DUMPABLE, DUMPABLE_BY_USER), "prctl");
}
