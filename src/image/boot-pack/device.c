// farm-pack stream: makes the file a block device, by NBD's netlink interface (linux/nbd-netlink.h).
//
// The root is on that device, so this process must use none of its files, and must outlive everything else. Its memory
// is locked, the OOM killer skips it, and so does systemd's last kill, because of the `@` in its name. A second
// process, the keeper, only waits for its death, and then takes its place and starts a new keeper. The kernel holds the
// reads meanwhile. Both inherit every file that they need, since the initramfs is deleted when the root starts.
#include "device.h"
#include "fetch.h"
#include "loop.h"
#include "netlink.h"
#include "pieces.h"
#include "stream.h"
#include "system.h"
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/nbd-netlink.h>
#include <linux/nbd.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

// The time for which the kernel holds reads without a socket: ten years.
#define RECONNECT_SECONDS 315360000
// The kernel repeats a dead process's reads when they time out. Other reads then only log a line, and go on waiting.
#define READ_TIMEOUT_MS "3000"
// The pause before another attempt, which also lets the kernel close the sockets of a dead process.
#define RETRY_US (50 * MS)
#define STATUS_INTERVAL_US SECOND

static struct { int program, list, status, log; } inherited;
static const char *file_url;
static uint32_t device_index;
static struct connection keeper;

static void write_setting(const char *path, const char *value) {
  int fd = open(path, O_WRONLY);
  if (fd < 0 || !write_all(fd, value, strlen(value))) fail("cannot write %s: %m", path);
  close(fd);
}

static void lock_memory(void) {
  if (mlockall(MCL_CURRENT) < 0 || mlockall(MCL_FUTURE | MCL_ONFAULT) < 0) fail("cannot lock the memory: %m");
}

// A keeper inherits all of this. It must not be an I/O flusher (PR_SET_IO_FLUSHER): such a process can neither swap nor
// start the OOM killer, and would spin for ever while all others wait for its reads. Nothing is written to its device,
// so freeing memory never waits for it.
static void become_indispensable(void) {
  write_setting("/proc/self/oom_score_adj", "-1000");
  // Every program's page faults wait for it.
  if (setpriority(PRIO_PROCESS, 0, -20) < 0 || chdir("/") < 0) fail("cannot prepare the process: %m");
  const int ignored[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2, SIGCHLD};
  for (size_t i = 0; i < sizeof ignored / sizeof *ignored; i++) signal(ignored[i], SIG_IGN);
}

static void on_continue(__attribute__((unused)) int number) {}

// At the shutdown, systemd stops all processes for a moment, and may read the root meanwhile. SIGSTOP cannot be
// ignored, but a timer can send SIGCONT. There are two, since one whose signal is pending when the stop comes never
// fires again.
static void resist_stops(void) {
  sigaction(SIGCONT, &(struct sigaction){.sa_handler = on_continue, .sa_flags = SA_RESTART}, NULL);
  for (int second = 1; second <= 2; second++) {
    struct sigevent event = {.sigev_notify = SIGEV_SIGNAL, .sigev_signo = SIGCONT};
    struct itimerspec times = {.it_value.tv_sec = second, .it_interval.tv_sec = 2};
    timer_t timer;
    if (timer_create(CLOCK_MONOTONIC, &event, &timer) < 0 || timer_settime(timer, 0, &times, NULL) < 0)
      fail("cannot start a timer: %m");
  }
}

// Sends the message with one end of a new socket, and serves the other. If the kernel has not noticed the death of the
// old socket yet, it closes the new one without an error.
static bool send_with_socket(struct message *message) {
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0) fail("socketpair: %m");
  struct nlattr *sockets = begin_nest(message, NBD_ATTR_SOCKETS), *item = begin_nest(message, NBD_SOCK_ITEM);
  add_attribute(message, NBD_SOCK_FD, &ends[1], sizeof *ends);
  end_nest(message, item);
  end_nest(message, sockets);
  if (!exchange(message)) return false;
  close(ends[1]);
  serve_reads(ends[0]);
  return true;
}

static void add_number(struct message *message, uint16_t type, uint64_t value) {
  add_attribute(message, type, &value, sizeof value);
}

static void connect_device(void) {
  struct message message;
  begin_message(&message, NBD_GENL_FAMILY_NAME, NBD_CMD_CONNECT);
  add_number(&message, NBD_ATTR_SIZE_BYTES, file.size);
  add_number(&message, NBD_ATTR_BLOCK_SIZE_BYTES, 512);
  add_number(&message, NBD_ATTR_SERVER_FLAGS, NBD_FLAG_HAS_FLAGS | NBD_FLAG_READ_ONLY);
  add_number(&message, NBD_ATTR_DEAD_CONN_TIMEOUT, RECONNECT_SECONDS);
  if (!send_with_socket(&message)) fail("cannot make an NBD device: %m");
  device_index = *(const uint32_t *)find_attribute(&message, NBD_ATTR_INDEX);
  char path[64];
  snprintf(path, sizeof path, "/sys/block/nbd%u/queue/io_timeout", device_index);
  write_setting(path, READ_TIMEOUT_MS);
}

static void reconnect_device(void) {
  struct message message;
  begin_message(&message, NBD_GENL_FAMILY_NAME, NBD_CMD_RECONFIGURE);
  add_attribute(&message, NBD_ATTR_INDEX, &device_index, sizeof device_index);
  if (send_with_socket(&message)) return;
  // Somebody has disconnected the device, and the keeper could do no better.
  if (keeper.is_open) write_all(keeper.fd, "", 1);
  fail("/dev/nbd%u is gone: %m", device_index);
}

static void handle_keeper(struct connection *connection) {
  if (receive(connection, &(char){0}, 1, &(size_t){0}) != WAITING) disconnect(connection);
}

// The keeper's standard input is a socket of this process, which ends with it.
static void start_keeper(void) {
  char index[16], descriptors[64];
  snprintf(index, sizeof index, "%u", device_index);
  snprintf(descriptors, sizeof descriptors, "%d,%d,%d,%d", inherited.program, inherited.list, inherited.status,
           inherited.log);
  char *words[] = {"@farm-pack", "keep", (char *)file_url, index, descriptors, NULL};
  int ends[2];
  if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends) < 0) return;
  // vfork needs no copy of the page tables, when memory is exhausted.
  if (vfork() == 0) {
    if (dup2(ends[1], STDIN_FILENO) >= 0) fexecve(inherited.program, words, (char *[]){NULL});
    _exit(1);
  }
  close(ends[1]);
  watch(&keeper, ends[0], handle_keeper);
}

static void write_status(void) {
  char line[256];
  int length = describe_fetched(line, sizeof line - 1);
  line[length++] = '\n';
  if (pwrite(inherited.status, line, length, 0) != length || ftruncate(inherited.status, length) < 0)
    say("cannot write the status: %m");
}

static noreturn void serve_device(void) {
  prctl(PR_SET_NAME, "farm-pack");
  resist_stops();
  int64_t reconnect_us = 0, keeper_us = 0, status_us = 0;
  for (size_t shown = 0;; run_once()) {
    if (!is_serving_reads() && is_due(reconnect_us)) {
      reconnect_device();
      reconnect_us = now_us() + RETRY_US;
    }
    if (!keeper.is_open && is_due(keeper_us)) {
      start_keeper();
      is_due(keeper_us = now_us() + RETRY_US); // wakes the loop, in case that has failed
    }
    if (shown != fetched.from_peers + fetched.from_server && is_due(status_us)) {
      write_status();
      shown = fetched.from_peers + fetched.from_server;
      status_us = now_us() + STATUS_INTERVAL_US;
    }
  }
}

static int open_inherited(const char *path, int flags) {
  int fd = open(path, flags, 0644);
  if (fd < 0) fail("cannot open %s: %m", path);
  return fd;
}

// Prints the device once the first piece is there, so that a file that cannot be had is an error and not a wait. The
// file PIECE_LIST.status then tells where the pieces have come from.
int attach_device(const char *url, const char *piece_list) {
  closefrom(STDERR_FILENO + 1); // the consoles of the initramfs
  program_invocation_name[0] = '@';
  char status[PATH_MAX];
  snprintf(status, sizeof status, "%s.status", piece_list);
  inherited.program = open_inherited("/proc/self/exe", O_RDONLY);
  inherited.list = open_inherited(piece_list, O_RDONLY);
  inherited.status = open_inherited(status, O_WRONLY | O_CREAT | O_TRUNC);
  inherited.log = open_inherited("/dev/kmsg", O_WRONLY);
  describe_file(file_url = url, inherited.list);
  int null = open_inherited("/dev/null", O_RDWR), done = continue_in_background();
  become_indispensable();
  lock_memory();
  start_stream();
  if (stored_piece(0) == NULL) want(0);
  while (fetched.from_peers + fetched.from_server == 0) run_once();
  outlast_server();
  connect_device();
  dprintf(STDOUT_FILENO, "/dev/nbd%u\n", device_index);
  log_to_kernel(inherited.log);
  end_foreground(done, null);
  serve_device();
}

int keep_device(const char *url, int index, const char *descriptors) {
  if (sscanf(descriptors, "%d,%d,%d,%d", &inherited.program, &inherited.list, &inherited.status, &inherited.log) != 4)
    fail("only farm-pack itself runs farm-pack keep");
  prctl(PR_SET_NAME, "farm-keeper");
  log_to_kernel(inherited.log);
  device_index = index;
  describe_file(file_url = url, inherited.list);
  lock_memory();
  if (read(STDIN_FILENO, &(char){0}, 1) == 1) return 1;
  warn("the process that served the root has ended; another one takes over");
  start_keeper();
  usleep(RETRY_US);
  outlast_server();
  start_stream();
  serve_device();
}
