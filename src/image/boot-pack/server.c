// Fetches pieces from the server, by pipelined HTTP/1.1 requests for ranges (RFC 9112 9.3.2), so that nginx can serve
// them too. It repeats a request until the right bytes arrive.
#include "server.h"
#include "loop.h"
#include "pieces.h"
#include "system.h"
#include <arpa/inet.h>
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

// farm's server allows 32 (src/boot/http/server.ts), and 16 pieces in each (src/server/piece-files.ts).
#define MAX_REQUESTS 12
#define MAX_PIECES_PER_REQUEST 4
// The source ports are below the port of the peers (peers.h).
#define FIRST_SOURCE_PORT 600
#define LAST_SOURCE_PORT 613
// A server that has lost its power sends no reset.
#define STALL_US (10 * SECOND)
#define RETRY_US SECOND
// A damaged piece is asked for again after this time, and delays no other meanwhile.
#define DAMAGED_RETRY_US (5 * SECOND)
// An older measurement says nothing about the server's load.
#define LATENCY_LIFETIME_US (3 * SECOND)

enum state { UNASKED, QUEUED, DAMAGED };

static struct server_listener listener;
static uint8_t *states;
// A ring of the pieces that have not arrived. The first `sent` of them have been requested.
static uint32_t *queue;
static uint32_t first, queued, sent;

static struct session {
  struct connection connection;
  struct outbox outbox;
  struct request {
    uint32_t pieces;
    int64_t sent_us;
  } requests[MAX_REQUESTS];
  int request_count;
  // The first request's header has been read.
  bool is_in_body;
  bool has_delivered;
  size_t have;
  int64_t heard_us;
} session;

static int failures;
static int64_t retry_us, damaged_retry_us, latency_us, measured_us;

static uint32_t queued_piece(uint32_t position) { return queue[(first + position) % file.pieces]; }

void start_server(struct server_listener given) {
  listener = given;
  states = allocate(file.pieces, sizeof *states);
  queue = allocate(file.pieces, sizeof *queue);
}

void ask_server(uint32_t piece) {
  if (states[piece] != UNASKED) return;
  states[piece] = QUEUED;
  queue[(first + queued++) % file.pieces] = piece;
}

bool is_asked_of_server(uint32_t piece) { return states[piece] != UNASKED; }

bool is_damaged_on_server(uint32_t piece) { return states[piece] == DAMAGED; }

int64_t server_latency_us(void) { return now_us() - measured_us < LATENCY_LIFETIME_US ? latency_us : 0; }

// Servers close a connection that is idle, or has had many requests. That is no failure.
static void end_session(int error) {
  bool is_failure = queued > 0 && !(session.has_delivered && (error == ECONNRESET || error == EPIPE));
  disconnect(&session.connection);
  session = (struct session){0};
  sent = 0;
  if (!is_failure) return;
  retry_us = now_us() + RETRY_US;
  listener.on_failure(error, ++failures);
}

// Reads up to the empty line, and nothing of the body.
static enum progress read_header(void) {
  char header[2048];
  ssize_t got = recv(session.connection.fd, header, sizeof header - 1, MSG_PEEK | MSG_DONTWAIT);
  if (got == 0) errno = ECONNRESET;
  if (got <= 0 && errno != EAGAIN) return BROKEN;
  char *end = got > 0 ? memmem(header, got, "\r\n\r\n", 4) : NULL;
  errno = EPROTO;
  if (end == NULL) {
    wake_for(&session.connection, 1);
    return got == sizeof header - 1 ? BROKEN : WAITING;
  }
  if (session.request_count == 0 || recv(session.connection.fd, header, end + 4 - header, MSG_DONTWAIT) < 0)
    return BROKEN;
  *end = '\0';
  size_t expected = 0, length = 0;
  for (uint32_t i = 0; i < session.requests[0].pieces; i++) expected += piece_length(queued_piece(i));
  int status = 0;
  const char *field = strcasestr(header, "\r\nContent-Length:");
  if (sscanf(header, "HTTP/1.%*1d %3d", &status) == 1 && status == 206 && field != NULL &&
      sscanf(strchr(field, ':'), ":%12zu", &length) == 1 && length == expected)
    return COMPLETE;
  errno = status == 404 ? ENOENT : status == 403 ? EACCES : EPROTO;
  return BROKEN;
}

static void take_piece(const uint8_t *bytes) {
  uint32_t piece = queued_piece(0);
  first = (first + 1) % file.pieces;
  queued--;
  sent--;
  session.has_delivered = true;
  session.heard_us = measured_us = now_us();
  latency_us = measured_us - session.requests[0].sent_us;
  if (--session.requests[0].pieces == 0) {
    memmove(session.requests, session.requests + 1, --session.request_count * sizeof *session.requests);
    session.is_in_body = false;
  }
  if (is_right(piece, bytes)) {
    states[piece] = UNASKED;
    failures = 0;
    listener.on_piece(piece, bytes);
    return;
  }
  states[piece] = DAMAGED;
  if (damaged_retry_us == 0) damaged_retry_us = now_us() + DAMAGED_RETRY_US;
  listener.on_failure(EBADMSG, ++failures);
}

static void handle_session(struct connection *connection) {
  static uint8_t bytes[PIECE_BYTES];
  enum progress progress = COMPLETE;
  while (progress == COMPLETE) {
    if (!session.is_in_body) session.is_in_body = (progress = read_header()) == COMPLETE;
    else if ((progress = receive(connection, bytes, piece_length(queued_piece(0)), &session.have)) == COMPLETE)
      take_piece(bytes);
  }
  if (progress == BROKEN) end_session(errno);
}

// Pieces that follow each other share a request.
static bool post_request(void) {
  uint32_t start = queued_piece(sent), count = 1;
  while (count < MAX_PIECES_PER_REQUEST && sent + count < queued && queued_piece(sent + count) == start + count)
    count++;
  char text[512];
  int length = snprintf(text, sizeof text,
                        "GET %s HTTP/1.1\r\nHost: %s:%d\r\nUser-Agent: farm-pack\r\nRange: bytes=%zu-%zu\r\n\r\n",
                        file.path, inet_ntoa(file.server.sin_addr), ntohs(file.server.sin_port),
                        (size_t)start * PIECE_BYTES, MIN(file.size, (size_t)(start + count) * PIECE_BYTES) - 1);
  if (!post(&session.outbox, text, length)) return false;
  if (session.request_count == 0) session.heard_us = now_us();
  session.requests[session.request_count++] = (struct request){count, now_us()};
  sent += count;
  return true;
}

// The server counts the connections from root's ports apart, so that a user who opens many cannot stall the root. A
// process that serves only a pack may not bind one.
static bool open_session(void) {
  for (int port = FIRST_SOURCE_PORT; port <= LAST_SOURCE_PORT; port++)
    if (connect_from(&session.connection, port, file.server, handle_session)) return true;
  return connect_from(&session.connection, 0, file.server, handle_session);
}

static void repeat_damaged(void) {
  damaged_retry_us = 0;
  for (uint32_t piece = 0; piece < file.pieces; piece++) {
    if (states[piece] != DAMAGED) continue;
    states[piece] = UNASKED;
    ask_server(piece);
  }
}

// Sends what has been asked since the last call.
void tend_server(void) {
  if (damaged_retry_us != 0 && is_due(damaged_retry_us)) repeat_damaged();
  while (queued > 0 && is_due(retry_us)) {
    if (session.connection.is_open || open_session()) {
      while (sent < queued && session.request_count < MAX_REQUESTS && post_request()) continue;
      if (flush(&session.connection, &session.outbox)) {
        if (!is_due(session.heard_us + STALL_US)) return;
        errno = ETIMEDOUT;
      }
    }
    end_session(errno);
  }
}
