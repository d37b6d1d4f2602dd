// Gets each piece that this node or another one wants, from a peer if possible and else from the server.
#include "fetch.h"
#include "loop.h"
#include "peers.h"
#include "pieces.h"
#include "server.h"
#include "system.h"
#include <errno.h>
#include <stdio.h>
#include <string.h>

#define MAX_SERVER_FAILURES 4

enum demand { UNWANTED, WANTED, WANTED_BY_PEER };

struct fetched fetched;
static uint8_t *demands;
static void (*on_piece)(uint32_t piece, const uint8_t *bytes);
static struct seeder seeder;
static bool outlasts_server;
// The error of the last warning, until the server delivers a piece. images/initramfs/trial-watch reads both messages.
static int warned_error;

static void request(uint32_t piece) {
  if (!ask_peer(piece)) ask_server(piece);
}

static void take_piece(uint32_t piece, const uint8_t *bytes) {
  enum demand demand = demands[piece];
  if (demand == UNWANTED) return; // it has lost a race, or was a test
  demands[piece] = UNWANTED;
  store_piece(piece, bytes);
  if (demand == WANTED_BY_PEER) seeder.offer(piece);
  on_piece(piece, bytes);
}

static void take_from_peer(uint32_t piece, const uint8_t *bytes) {
  fetched.from_peers += piece_length(piece);
  take_piece(piece, bytes);
}

static void take_from_server(uint32_t piece, const uint8_t *bytes) {
  if (warned_error != 0 && warned_error != EBADMSG) say("the server delivers again");
  warned_error = 0;
  fetched.from_server += piece_length(piece);
  take_piece(piece, bytes);
  note_piece_from_server(piece);
}

static void on_missing(uint32_t piece, bool may_ask_another) {
  if (demands[piece] == UNWANTED || is_asked_of_server(piece)) return;
  if (may_ask_another) request(piece);
  else ask_server(piece);
}

static bool is_awaited(uint32_t piece) { return demands[piece] == WANTED_BY_PEER; }

static void on_server_failure(int error, int failures) {
  const char *reason = error == EBADMSG ? "it sent wrong bytes" : strerror(error);
  if (!outlasts_server && (error == EBADMSG || error == ENOENT || failures == MAX_SERVER_FAILURES))
    fail("cannot get %s from the server: %s", file.path, reason);
  if (!outlasts_server || error == warned_error) return;
  warned_error = error;
  warn("cannot get %s from the server: %s; reads wait", file.path, reason);
}

// Returns once the peers are known. The program ends if the server fails, until outlast_server() is called.
void start_fetching(void (*listener)(uint32_t piece, const uint8_t *bytes)) {
  on_piece = listener;
  demands = allocate(file.pieces, sizeof *demands);
  start_server((struct server_listener){take_from_server, on_server_failure});
  start_peers((struct peer_listener){take_from_peer, on_missing, is_awaited});
  while (!are_peers_known()) run_once();
}

// From now on, a piece waits for the server however long that takes.
void outlast_server(void) { outlasts_server = true; }

// The piece must not be in the store.
void want(uint32_t piece) {
  if (demands[piece] != UNWANTED) return;
  demands[piece] = WANTED;
  if (!is_asked_of_server(piece)) request(piece);
}

void set_seeder(struct seeder given) { seeder = given; }

void want_for_peer(uint32_t piece) {
  want(piece);
  demands[piece] = WANTED_BY_PEER;
}

// Sends the requests, and handles the next events.
void run_once(void) {
  if (seeder.tend != NULL) seeder.tend();
  tend_peers();
  tend_server();
  wait_for_events();
}

int describe_fetched(char *line, size_t room) {
  return snprintf(line, room, "%s: %.1f MB from peers, %.1f MB from the server", strrchr(file.path, '/') + 1,
                  fetched.from_peers / 1e6, fetched.from_server / 1e6);
}
