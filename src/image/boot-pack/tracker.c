// Tells the server that this node serves the file, and learns which other nodes share it.
#include "tracker.h"
#include "loop.h"
#include "pieces.h"
#include "system.h"
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

// The server forgets a node after twice this time and a margin.
#define INTERVAL_US (60 * SECOND)
#define RETRY_US (5 * SECOND)
#define TIMEOUT_US (10 * SECOND)
// Nodes that come and go cause more requests: at most one in MIN_GAP_US, and after a burst one in RETRY_US.
#define MIN_GAP_US (200 * MS)
#define BURST_US (MAX_PEERS * RETRY_US)

static void (*on_group)(const struct group *group);
static struct connection connection;
static struct outbox outbox;
static char response[4096];
static size_t have;
static int64_t started_us, next_us, budget_us;
static bool is_stale;

void start_tracker(void (*listener)(const struct group *group)) {
  on_group = listener;
  budget_us = now_us() - BURST_US;
}

void refresh_group(void) { is_stale = true; }

// The body is the number of earlier nodes, then the addresses, a line each.
static bool parse_response(struct group *group) {
  struct sockaddr_in own;
  int status = 0;
  response[have] = '\0';
  char *rest = strstr(response, "\r\n\r\n");
  if (rest == NULL || sscanf(response, "HTTP/1.%*1d %3d", &status) != 1 || status != 200 ||
      response[have - 1] != '\n' || getsockname(connection.fd, &own, &(socklen_t){sizeof own}) < 0)
    return false;
  rest += 4;
  *group = (struct group){.own_address = own.sin_addr.s_addr, .earlier = atoi(strsep(&rest, "\n"))};
  while (rest != NULL && group->count < MAX_PEERS)
    if (inet_pton(AF_INET, strsep(&rest, "\n"), &group->addresses[group->count]) == 1) group->count++;
  return true;
}

static void finish(bool has_ended) {
  struct group group;
  bool is_answered = has_ended && parse_response(&group);
  disconnect(&connection);
  next_us = now_us() + (is_answered ? INTERVAL_US : RETRY_US);
  on_group(is_answered ? &group : NULL);
}

static void handle(struct connection *ready) {
  if (!flush(ready, &outbox)) return finish(false);
  // The response ends with the connection.
  if (receive(ready, response, sizeof response - 1, &have) != WAITING) finish(true);
}

static void announce(void) {
  started_us = now_us();
  budget_us = MAX(budget_us, started_us - BURST_US) + RETRY_US;
  is_stale = false;
  have = 0;
  outbox.length = snprintf(outbox.bytes, sizeof outbox.bytes,
                           "GET %s.peers HTTP/1.1\r\nHost: %s:%d\r\nUser-Agent: farm-pack\r\nConnection: close\r\n\r\n",
                           file.path, inet_ntoa(file.server.sin_addr), ntohs(file.server.sin_port));
  if (!connect_from(&connection, 0, file.server, handle)) finish(false);
}

void tend_tracker(void) {
  for (;;) {
    if (connection.is_open) {
      if (!is_due(started_us + TIMEOUT_US)) return;
      finish(false);
    }
    if (!is_due(next_us) && !(is_stale && is_due(MAX(started_us + MIN_GAP_US, budget_us)))) return;
    announce();
  }
}
