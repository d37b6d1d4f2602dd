// Errors, /proc and the status file.
#include "system.h"

#include <stdarg.h>

char failure[200];
jmp_buf on_failure;

// A message goes into JSON, and may come from the other node.
void make_printable(char *text) {
  for (char *at = text; *at != '\0'; at++)
    if (*at < ' ' || *at > '~' || *at == '"' || *at == '\\') *at = '?';
}

void fail(const char *format, ...) {
  char message[sizeof failure];
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(message, sizeof message, format, arguments);
  va_end(arguments);
  make_printable(message);
  strcpy(failure, message);
  longjmp(on_failure, 1);
}

long check(long result, const char *what) {
  if (result < 0) fail("%s: %s", what, strerror(errno));
  return result;
}

void *resize(void *memory, size_t size) {
  void *resized = realloc(memory, size);
  if (resized == NULL) fail("out of memory");
  return resized;
}

bool starts_with(const char *text, const char *prefix) { return strncmp(text, prefix, strlen(prefix)) == 0; }

int64_t clock_ns(clockid_t clock) {
  struct timespec now;
  check(clock_gettime(clock, &now), "clock_gettime");
  return now.tv_sec * SECOND + now.tv_nsec;
}

void close_if_open(int *descriptor) {
  if (*descriptor >= 0) close(*descriptor);
  *descriptor = -1;
}

int open_proc(pid_t pid, const char *name, int flags) {
  char path[320];
  snprintf(path, sizeof path, "/proc/%d/%s", pid, name);
  return check(open(path, flags | O_CLOEXEC), path);
}

// Returns the text of a file in /proc/PID, valid until the next call.
char *read_proc(pid_t pid, const char *name) {
  static char *text;
  static size_t capacity;
  int file = open_proc(pid, name, O_RDONLY);
  size_t size = 0;
  ssize_t count;
  do {
    if (capacity < size + 2 * PAGE) text = resize(text, capacity = 2 * capacity + 2 * PAGE);
    count = read(file, text + size, capacity - size - 1);
    size += MAX(count, 0);
  } while (count > 0);
  close(file);
  check(count, name);
  text[size] = '\0';
  return text;
}

// Returns the number after `field`, or 0 if the file lacks it.
long proc_field(pid_t pid, const char *file, const char *field) {
  const char *found = strstr(read_proc(pid, file), field);
  return found == NULL ? 0 : strtol(found + strlen(field), NULL, 0);
}

// Replaces a file for the agent. A full /run must not end a program, so an error is only printed.
void write_state(const char *name, const char *format, ...) {
  FILE *file = fopen("state.new", "we");
  if (file != NULL) {
    va_list arguments;
    va_start(arguments, format);
    vfprintf(file, format, arguments);
    va_end(arguments);
  }
  if (file == NULL || fclose(file) != 0 || rename("state.new", name) != 0)
    fprintf(stderr, "farm-deputy: %s: %s\n", name, strerror(errno));
}
