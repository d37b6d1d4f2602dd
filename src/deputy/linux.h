// Linux interfaces that the headers of Debian 12 lack, and error codes that only a tracer sees.
#pragma once
#include <linux/userfaultfd.h>
#include <stdint.h>
#include <sys/ioctl.h>

// The kernel's codes for repeating an interrupted call: include/linux/errno.h.
enum { ERESTARTSYS = 512, ERESTARTNOINTR = 513, ERESTARTNOHAND = 514, ERESTART_RESTARTBLOCK = 516 };

// PR_GET_DUMPABLE(2const).
#define DUMPABLE_BY_USER 1

// userfaultfd(2), Linux 6.7.
#ifndef UFFD_FEATURE_WP_ASYNC
#define UFFD_FEATURE_WP_UNPOPULATED (1 << 13)
#define UFFD_FEATURE_WP_ASYNC (1 << 15)
#endif

// PAGEMAP_SCAN(2const), Linux 6.7. The names differ from those of <linux/fs.h>, which newer headers include.
typedef struct {
  uint64_t size, flags, start, end, walk_end, vec, vec_len, max_pages;
  uint64_t category_inverted, category_mask, category_anyof_mask, return_mask;
} ScanRequest;

typedef struct {
  uint64_t start, end, categories;
} ScanResult;

#define IOCTL_PAGEMAP_SCAN _IOWR('f', 16, ScanRequest)
enum { SCAN_WP_MATCHING = 1 };
enum { IS_WP_ALLOWED = 1, IS_WRITTEN = 2, IS_FILE = 4, IS_PRESENT = 8, IS_SWAPPED = 16, IS_ZERO_PAGE = 32 };

// The clock id of another process's CPU time: include/linux/posix-timers.h.
#define PROCESS_CLOCK(pid, kind) ((clockid_t)(~(unsigned)(pid) << 3 | (kind)))
enum { CPUCLOCK_PROF, CPUCLOCK_VIRT, CPUCLOCK_SCHED }; // the sampled time in all, and in user mode; the exact time
#define PROCESS_CPU_CLOCK(pid) PROCESS_CLOCK(pid, CPUCLOCK_SCHED)
#define IS_THREAD_CLOCK(clock) ((4 & (clock)) != 0)
#define PID_OF_CLOCK(clock) (~((clock) >> 3))

// The si_code of a SIGSYS from a filter: SYS_SECCOMP in seccomp(2).
enum { SI_SECCOMP = 1 };

// madvise(2), Linux 6.1.
enum { ADVICE_COLLAPSE = 25 };

enum { NR_FCHMODAT2 = 452 };
#define SYSCALL_INSTRUCTION_BYTES 2
#define TRAP_FLAG 0x100ULL
// clang-format off
#define SIGNAL_BIT(signal) (1UL << ((signal) - 1))
// clang-format on
