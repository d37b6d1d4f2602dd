// Classifies system calls. Most need no entry here: the original executes them, and the kernel faults in whatever
// memory they use.
#include "calls.h"
#include "linux.h"

#include <asm/prctl.h>
#include <linux/futex.h>
#include <sys/prctl.h>
#include <sys/time.h>

// Futex operations that neither write the futex word nor involve thread ids.
static bool is_plain_futex(const Registers *call) {
  int command = call_argument(call, FUTEX_OPERATION) & FUTEX_CMD_MASK;
  return command == FUTEX_WAIT || command == FUTEX_WAKE || command == FUTEX_REQUEUE || command == FUTEX_CMP_REQUEUE ||
         command == FUTEX_WAIT_BITSET || command == FUTEX_WAKE_BITSET;
}

// The gadget's addresses count as a region of the home.
bool overlaps(uint64_t start, uint64_t size, RegionKind least_kind) {
  if (start < GADGET_END && GADGET_PAGE < start + MAX(size, 1)) return true;
  EACH_REGION_IN(region, start, start + MAX(size, 1)) {
    if (region->kind >= least_kind) return true;
  }
  return false;
}

// Returns true for a futex that only threads of the copy can use.
bool is_local_futex(const Registers *call) {
  return call->orig_rax == SYS_futex && (call_argument(call, FUTEX_OPERATION) & FUTEX_PRIVATE_FLAG) &&
         is_plain_futex(call) && !overlaps(call_argument(call, FUTEX_WORD), sizeof(int), REGION_FILE);
}

static bool is_cpu_clock(clockid_t clock) {
  return clock < 0 || clock == CLOCK_PROCESS_CPUTIME_ID || clock == CLOCK_THREAD_CPUTIME_ID;
}

bool reads_cpu_clock(const Registers *call) {
  int which = call_argument(call, 0); // getrusage(who), clock_gettime(clock)
  if (call->orig_rax == SYS_clock_gettime) return is_cpu_clock(which);
  return call->orig_rax == SYS_times || (call->orig_rax == SYS_getrusage && which != RUSAGE_CHILDREN);
}

// Returns the thread whose CPU time such a call reads, or NULL if it reads that of a process.
Thread *owner_of_clock(Thread *caller, const Registers *call) {
  int which = call_argument(call, 0); // getrusage(who), clock_gettime(clock)
  if (call->orig_rax == SYS_getrusage) return which == RUSAGE_THREAD ? caller : NULL;
  if (call->orig_rax != SYS_clock_gettime) return NULL;
  if (which >= 0) return which == CLOCK_THREAD_CPUTIME_ID ? caller : NULL;
  if (!IS_THREAD_CLOCK(which)) return NULL;
  EACH_THREAD(thread) {
    if (thread->home_tid == PID_OF_CLOCK(which)) return thread;
  }
  return caller;
}

static bool discards_pages(int advice) {
  return advice == MADV_DONTNEED || advice == MADV_FREE || advice == MADV_DONTNEED_LOCKED;
}

// Returns true for a call that must be repeated on the copy.
bool is_memory_call(const Registers *call) {
  long number = call->orig_rax;
  return number == SYS_mmap || number == SYS_munmap || number == SYS_mprotect || number == SYS_mremap ||
         number == SYS_brk || (number == SYS_madvise && discards_pages(call_argument(call, MEMORY_ADVICE)));
}

// Returns true if the range of a memory call overlaps memory that is not anonymous.
static bool names_other_memory(const Registers *call) {
  return overlaps(call_argument(call, MEMORY_START), call_argument(call, MEMORY_SIZE), REGION_DATA);
}

// Takes a call for which `is_memory_call` holds.
bool changes_only_anonymous_memory(const Registers *call) {
  const uint64_t harmless = MAP_FIXED | MAP_FIXED_NOREPLACE | MAP_NORESERVE | MAP_STACK | MAP_POPULATE | MAP_32BIT;
  uint64_t flags = call_argument(call, MEMORY_FLAGS);
  switch (call->orig_rax) {
  case SYS_brk:
    return true;
  case SYS_mmap:
    if ((flags & ~harmless) != (MAP_PRIVATE | MAP_ANONYMOUS)) return false;
    if (!(flags & MAP_FIXED)) return true;
    break;
  case SYS_mremap:
    if (flags & ~MREMAP_MAYMOVE) return false;
    break;
  case SYS_mprotect:
    if (call_argument(call, MEMORY_PROTECTION) & ~(PROT_READ | PROT_WRITE | PROT_EXEC)) return false;
    break;
  }
  return !names_other_memory(call);
}

static bool is_harmless_advice(int advice) {
  return advice <= MADV_WILLNEED || (advice >= MADV_DONTFORK && advice <= MADV_DOFORK) ||
         (advice >= MADV_HUGEPAGE && advice <= MADV_KEEPONFORK);
}

// Terminal and socket requests. Other drivers may keep using the caller's memory after the call.
static bool is_harmless_ioctl(unsigned request) { return _IOC_TYPE(request) == 'T' || _IOC_TYPE(request) == 0x89; }

// Takes open(path, flags) or openat(directory, path, flags).
int open_flags(const Registers *call) { return call_argument(call, call->orig_rax == SYS_open ? 1 : 2); }

// Returns why the program must come home for this call, or NULL. home/file-mappings.c judges the memory calls.
const char *why_call_needs_home(const Registers *call) {
  const char *const memory = UNUSUAL_MAPPING;
  const char *const unusual = "it made a system call that only works at home";
  switch (call->orig_rax) {
  case SYS_clone:
  case SYS_clone3:
  case SYS_fork:
  case SYS_vfork:
    return "it started a process or thread";
  case SYS_execve:
  case SYS_execveat:
    return "it executed another program";
  case SYS_exit: // see guest/exit.c
    return "its main thread ended, or one that holds a robust mutex";
  case SYS_madvise: {
    uint64_t advice = call_argument(call, MEMORY_ADVICE);
    // Lasting advice would be lost with the memory that stands in for a file mapping.
    if (advice > MADV_WILLNEED && names_other_memory(call)) return memory;
    return is_harmless_advice(advice) ? NULL : memory;
  }
  case SYS_mbind: // OpenBLAS calls it for each buffer; the policy takes effect after the return
    return names_other_memory(call) ? memory : NULL;
  case SYS_futex:
    return is_plain_futex(call) ? NULL : unusual;
  case SYS_ioctl: // ioctl(descriptor, request)
    return is_harmless_ioctl(call_argument(call, 1)) ? NULL : unusual;
  case SYS_open:
  case SYS_openat:
    return open_flags(call) & O_DIRECT ? unusual : NULL;
  case SYS_fcntl: {
    int command = call_argument(call, 1), flags = call_argument(call, 2); // fcntl(descriptor, command, flags)
    return command == F_SETFL && (flags & O_DIRECT) ? unusual : NULL;
  }
  case SYS_getitimer:
  case SYS_setitimer: // setitimer(which)
    return (int)call_argument(call, 0) == ITIMER_REAL ? NULL : "it used a timer of CPU time";
  case SYS_timer_create:
  case SYS_clock_nanosleep: // clock_nanosleep(clock)
    return is_cpu_clock(call_argument(call, 0)) ? "it used a timer of CPU time" : NULL;
  case SYS_prlimit64: // prlimit64(pid, resource, new_limit)
    return call_argument(call, 2) == 0 ? NULL : unusual;
  case SYS_prctl: {
    int operation = call_argument(call, 0);
    return operation == PR_SET_NAME || operation == PR_GET_NAME ? NULL : unusual;
  }
  case SYS_creat: // these two may change a file that it has mapped
  case SYS_truncate:
    return unusual;
  case SYS_shmat:
  case SYS_shmdt:
  case SYS_mlock:
  case SYS_mlock2:
  case SYS_munlock:
  case SYS_mlockall:
  case SYS_munlockall:
  case SYS_mincore:
  case SYS_remap_file_pages:
  case SYS_move_pages:
  case SYS_pkey_alloc:
  case SYS_pkey_mprotect:
    return memory;
  case SYS_arch_prctl:
  case SYS_modify_ldt:
  case SYS_set_thread_area:
  case SYS_set_tid_address:
  case SYS_set_robust_list:
  case SYS_personality:
  case SYS_iopl:
  case SYS_ioperm:
  case SYS_setrlimit:
  case SYS_sched_setaffinity:
  case SYS_io_setup:
  case SYS_io_uring_setup:
  case SYS_io_uring_enter:
  case SYS_io_uring_register:
  case SYS_vmsplice:
  case SYS_userfaultfd:
  case SYS_membarrier:
  case SYS_rseq:
  case SYS_seccomp:
  case SYS_ptrace:
  case SYS_perf_event_open:
  case SYS_bpf:
  case SYS_unshare:
  case SYS_setns:
  case SYS_openat2:
  case SYS_process_madvise:
  case SYS_futex_waitv:
    return unusual;
  default:
    // Numbers that had no call when this table was written, and those of x32.
    return call->orig_rax > NR_FCHMODAT2 || (call->orig_rax > SYS_rseq && call->orig_rax < SYS_pidfd_send_signal)
               ? unusual
               : NULL;
  }
}

// Returns the data that a finished call has read from a descriptor. This only saves time.
Range input_buffer(const Registers *call) {
  long number = call->orig_rax, count = call->rax;
  uint64_t buffer = call_argument(call, IO_BUFFER), flags = call_argument(call, IO_FLAGS);
  bool reads = number == SYS_read || number == SYS_pread64 || (number == SYS_recvfrom && !(flags & MSG_TRUNC));
  return reads && count > 0 ? (Range){buffer, buffer + count} : (Range){0};
}

bool is_file_write(const Registers *call) { return call->orig_rax == SYS_write || call->orig_rax == SYS_pwrite64; }

// Returns true for a call that the other node can make on a delegated file.
bool is_file_transfer(const Registers *call) {
  return call->orig_rax == SYS_read || call->orig_rax == SYS_pread64 || is_file_write(call);
}

// Returns true if a call that keeps delegations may move the position of its descriptor.
bool may_move_position(const Registers *call) {
  long number = call->orig_rax;
  return number == SYS_read || number == SYS_write || number == SYS_readv || number == SYS_writev ||
         number == SYS_lseek;
}

// Returns true for the common calls that change neither the process's rights, nor the flags, locks or sharing of a
// descriptor. close(2) ends only its own delegation.
bool keeps_delegations(const Registers *call) {
  switch (call->orig_rax) {
  case SYS_open:
  case SYS_openat:
  case SYS_close:
  case SYS_fstat:
  case SYS_newfstatat:
  case SYS_statx:
  case SYS_fadvise64:
  case SYS_sendto:
  case SYS_recvfrom:
  case SYS_poll:
  case SYS_ppoll:
  case SYS_select:
  case SYS_pselect6:
  case SYS_futex:
  case SYS_nanosleep:
  case SYS_clock_nanosleep:
  case SYS_clock_gettime:
  case SYS_getrusage:
  case SYS_madvise:
  case SYS_rt_sigaction:
  case SYS_rt_sigprocmask:
  case SYS_rt_sigreturn:
    return true;
  default:
    return is_file_transfer(call) || may_move_position(call);
  }
}
