// One thread waits for all sockets and deadlines.
#pragma once
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define MS 1000ll
#define SECOND (1000 * MS)

// A non-blocking socket. `handle` is called when it may have changed, and must read until receive() says `WAITING`.
struct connection {
  bool is_open;
  int fd;
  int low_water;
  void (*handle)(struct connection *);
};

// The requests that a socket has not accepted yet.
struct outbox {
  size_t length;
  char bytes[4096];
};

enum progress { COMPLETE, WAITING, BROKEN };

void watch(struct connection *connection, int fd, void (*handle)(struct connection *));
bool connect_from(struct connection *connection, int port, struct sockaddr_in to, void (*handle)(struct connection *));
void end_when_silent(const struct connection *connection);
void wake_when_writable(struct connection *connection);
void disconnect(struct connection *connection);
enum progress receive(struct connection *connection, void *bytes, size_t length, size_t *have);
void wake_for(struct connection *connection, size_t length);
bool post(struct outbox *outbox, const void *bytes, size_t length);
bool flush(const struct connection *connection, struct outbox *outbox);
bool is_due(int64_t deadline_us);
void wait_for_events(void);
