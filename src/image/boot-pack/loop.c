// The event loop, on edge-triggered epoll(7).
#include "loop.h"
#include "system.h"
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/param.h>
#include <unistd.h>

static int events = -1;
static int64_t next_deadline_us = INT64_MAX;

static int epoll_fd(void) {
  if (events < 0 && (events = epoll_create1(EPOLL_CLOEXEC)) < 0) fail("epoll_create: %m");
  return events;
}

static void set_option(int fd, int level, int name, int value) { setsockopt(fd, level, name, &value, sizeof value); }

static void register_events(struct connection *connection, int operation) {
  struct epoll_event event = {.events = EPOLLIN | EPOLLOUT | EPOLLRDHUP | EPOLLET, .data.ptr = connection};
  if (epoll_ctl(epoll_fd(), operation, connection->fd, &event) < 0) fail("epoll_ctl: %m");
}

void watch(struct connection *connection, int fd, void (*handle)(struct connection *)) {
  *connection = (struct connection){.is_open = true, .fd = fd, .low_water = 1, .handle = handle};
  register_events(connection, EPOLL_CTL_ADD);
}

// The kernel reports that a socket has room only after a write has failed, or after this.
void wake_when_writable(struct connection *connection) { register_events(connection, EPOLL_CTL_MOD); }

// Until the connection is made, reads and writes only wait. With port 0, the kernel chooses one.
bool connect_from(struct connection *connection, int port, struct sockaddr_in to, void (*handle)(struct connection *)) {
  int fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
  if (fd < 0) return false;
  set_option(fd, IPPROTO_TCP, TCP_NODELAY, 1);
  watch(connection, fd, handle);
  struct sockaddr_in from = {.sin_family = AF_INET, .sin_port = htons(port)};
  if ((port == 0 || bind(fd, &from, sizeof from) == 0) && (connect(fd, &to, sizeof to) == 0 || errno == EINPROGRESS))
    return true;
  disconnect(connection);
  return false;
}

// The kernel ends the connection when the other PC has been off for a quarter of a minute, also while nothing is asked.
void end_when_silent(const struct connection *connection) {
  set_option(connection->fd, SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(connection->fd, IPPROTO_TCP, TCP_KEEPIDLE, 10);
  set_option(connection->fd, IPPROTO_TCP, TCP_KEEPINTVL, 1);
  set_option(connection->fd, IPPROTO_TCP, TCP_USER_TIMEOUT, 15000);
}

// Keeps errno.
void disconnect(struct connection *connection) {
  if (!connection->is_open) return;
  int error = errno;
  epoll_ctl(events, EPOLL_CTL_DEL, connection->fd, NULL);
  close(connection->fd);
  connection->is_open = false;
  errno = error;
}

// Asks for one wake-up when this many bytes are there, in place of one for each packet.
void wake_for(struct connection *connection, size_t length) {
  int low_water = length < 2048 ? 1 : length;
  if (low_water != connection->low_water) set_option(connection->fd, SOL_SOCKET, SO_RCVLOWAT, low_water);
  connection->low_water = low_water;
}

// Continues to fill `bytes`, of which `have` are there. That count is 0 again once it is complete.
enum progress receive(struct connection *connection, void *bytes, size_t length, size_t *have) {
  while (*have < length) {
    ssize_t got = recv(connection->fd, (uint8_t *)bytes + *have, length - *have, MSG_DONTWAIT);
    if (got == 0) errno = ECONNRESET;
    if (got > 0) *have += got;
    else if (errno != EAGAIN) return BROKEN;
    else {
      wake_for(connection, length - *have);
      return WAITING;
    }
  }
  *have = 0;
  return COMPLETE;
}

// Returns false if there is no room.
bool post(struct outbox *outbox, const void *bytes, size_t length) {
  if (length > sizeof outbox->bytes - outbox->length) return false;
  memcpy(outbox->bytes + outbox->length, bytes, length);
  outbox->length += length;
  return true;
}

// Returns false if the connection is broken.
bool flush(const struct connection *connection, struct outbox *outbox) {
  if (outbox->length == 0) return true;
  ssize_t sent = send(connection->fd, outbox->bytes, outbox->length, MSG_DONTWAIT);
  if (sent < 0) return errno == EAGAIN;
  outbox->length -= sent;
  memmove(outbox->bytes, outbox->bytes + sent, outbox->length);
  return true;
}

// If the deadline has not come, the next wait ends when it does.
bool is_due(int64_t deadline_us) {
  if (deadline_us <= now_us()) return true;
  next_deadline_us = MIN(next_deadline_us, deadline_us);
  return false;
}

void wait_for_events(void) {
  struct epoll_event ready[256];
  int64_t left_us = MIN(next_deadline_us - now_us(), 60 * SECOND);
  next_deadline_us = INT64_MAX;
  int count = epoll_wait(epoll_fd(), ready, sizeof ready / sizeof *ready, MAX(0, howmany(left_us, MS)));
  for (int i = 0; i < count; i++) {
    struct connection *connection = ready[i].data.ptr;
    if (connection->is_open) connection->handle(connection);
  }
}
