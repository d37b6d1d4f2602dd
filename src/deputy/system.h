// Basics for all modules, and the deputy's way of handling errors. No function returns an error that ends a stay: it
// calls `fail`, which jumps to the latest `setjmp(on_failure)`. Each phase of a stay sets that point, and so decides
// whether a failure cancels a departure or is fatal.
#pragma once
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <setjmp.h>
#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/ptrace.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <sys/user.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define PAGE 4096UL
#define MEGABYTE (1UL << 20)
#define MILLISECOND 1000000LL
#define SECOND 1000000000LL
#define USER_TOP 0x7ffffffff000UL
#define COUNT(array) (sizeof(array) / sizeof((array)[0]))
#define MIN(a, b) ((a) < (b) ? (a) : (b))
#define MAX(a, b) ((a) > (b) ? (a) : (b))
#define PAGE_DOWN(address) ((address) & ~(PAGE - 1))
#define PAGE_UP(address) PAGE_DOWN((address) + PAGE - 1)

typedef struct {
  uint64_t start, end;
} Range;

// `fail` stores its message here and jumps to `on_failure`.
extern char failure[200];
extern jmp_buf on_failure;

void make_printable(char *text);
_Noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
long check(long result, const char *what);
void *resize(void *memory, size_t size);
bool starts_with(const char *text, const char *prefix);
int64_t clock_ns(clockid_t clock);
void close_if_open(int *descriptor);
int open_proc(pid_t pid, const char *name, int flags);
char *read_proc(pid_t pid, const char *name);
long proc_field(pid_t pid, const char *file, const char *field);
void write_state(const char *name, const char *format, ...) __attribute__((format(printf, 2, 3)));
