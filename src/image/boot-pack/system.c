// Messages, time, memory, the move to the background, and I/O with timeouts.
#include "system.h"
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static int kernel_log = -1;

// The level is that of syslog(2).
static void print_line(int level, const char *format, va_list arguments) {
  char line[512];
  vsnprintf(line, sizeof line, format, arguments);
  if (kernel_log < 0) {
    fprintf(stderr, "%s\n", line);
    return;
  }
  // dprintf() would fail, since it seeks.
  char record[sizeof line + 32];
  write_all(kernel_log, record, snprintf(record, sizeof record, "<%d>farm-pack: %s\n", level, line));
}

void say(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  print_line(6, format, arguments);
  va_end(arguments);
}

void warn(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  print_line(4, format, arguments);
  va_end(arguments);
}

noreturn void fail(const char *format, ...) {
  va_list arguments;
  va_start(arguments, format);
  print_line(3, format, arguments);
  va_end(arguments);
  _exit(1);
}

// Later messages go to this descriptor of /dev/kmsg.
void log_to_kernel(int fd) { kernel_log = fd; }

int64_t now_us(void) {
  struct timespec now;
  clock_gettime(CLOCK_MONOTONIC, &now);
  return (int64_t)now.tv_sec * 1000000 + now.tv_nsec / 1000;
}

int64_t now_ms(void) { return now_us() / 1000; }

// Returns zeroed memory.
void *allocate(size_t count, size_t size) {
  void *memory = calloc(count, size);
  if (memory == NULL) fail("no memory for %zu bytes", count * size);
  return memory;
}

// Returns in a new process. The old one waits until end_foreground() is called with the result, and then succeeds.
int continue_in_background(void) {
  int done[2], status = 0;
  pid_t child = pipe2(done, O_CLOEXEC) < 0 ? -1 : fork();
  if (child < 0) fail("cannot start a process: %m");
  close(done[child == 0 ? 0 : 1]);
  if (child == 0) {
    setsid();
    return done[1];
  }
  if (read(done[0], &(char){0}, 1) == 1) _exit(0);
  waitpid(child, &status, 0);
  if (WIFSIGNALED(status)) fail("farm-pack was ended by signal %d", WTERMSIG(status));
  _exit(1);
}

// `null` is a descriptor of /dev/null, which replaces the standard streams.
void end_foreground(int done, int null) {
  for (int fd = STDIN_FILENO; fd <= STDERR_FILENO; fd++) dup2(null, fd);
  close(null);
  write_all(done, "", 1);
  close(done);
}

size_t available_memory(void) {
  FILE *file = fopen("/proc/meminfo", "re");
  if (file == NULL) fail("cannot read /proc/meminfo: %m");
  char line[128];
  size_t kib = 0;
  while (fgets(line, sizeof line, file) != NULL && sscanf(line, "MemAvailable: %zu", &kib) != 1) continue;
  fclose(file);
  return kib << 10;
}

// Returns -1 and sets errno if it fails. `flags` are those of socket(2).
int listen_tcp(in_addr_t address, int port, int flags) {
  struct sockaddr_in local = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = address};
  int fd = socket(AF_INET, SOCK_STREAM | flags, 0);
  if (fd < 0 || (setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0 &&
                 bind(fd, &local, sizeof local) == 0 && listen(fd, 128) == 0))
    return fd;
  int error = errno;
  close(fd);
  errno = error;
  return -1;
}

bool wait_for(int fd, short events, int timeout_ms) {
  int ready = poll(&(struct pollfd){.fd = fd, .events = events}, 1, timeout_ms < 0 ? 0 : timeout_ms);
  if (ready == 0) errno = ETIMEDOUT;
  return ready > 0;
}

bool write_all(int fd, const void *bytes, size_t length) {
  for (size_t done = 0; done < length;) {
    ssize_t written = write(fd, (const uint8_t *)bytes + done, length - done);
    if (written < 0) return false;
    done += written;
  }
  return true;
}

// Only the time spent waiting is taken from the budget, so that a slow CPU is not blamed on the sender.
bool read_all(int fd, void *bytes, size_t length, int64_t *budget_ms) {
  for (size_t done = 0; done < length;) {
    ssize_t got = recv(fd, (uint8_t *)bytes + done, length - done, MSG_DONTWAIT);
    if (got > 0) {
      done += got;
      continue;
    }
    if (got == 0) errno = ECONNRESET;
    if (errno != EAGAIN) return false;
    int64_t start = now_ms();
    bool is_ready = wait_for(fd, POLLIN, *budget_ms);
    *budget_ms -= now_ms() - start;
    if (!is_ready) return false;
  }
  return true;
}
