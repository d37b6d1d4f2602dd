// Chooses the node that is asked for a piece, and gives up on those that are worse than the server.
//
// Each piece has an owner: the node with the highest score for it (rendezvous hashing). A node asks the owner, which
// fetches the piece if it must. A request only goes to a higher score than the sender's, so no nodes wait for each
// other in a circle. The owner first tries the node that owned the piece when it joined, and then the server.
//
// A late peer may only be waiting for a busy server. So lateness starts a race: the server is asked for the same piece,
// and the peer is avoided only if it loses clearly despite its head start. After a pause it gets a request that nobody
// waits for, and is used again if it answers that quickly.
#include "peers.h"
#include "loop.h"
#include "pieces.h"
#include "server.h"
#include "system.h"
#include "tracker.h"
#include <arpa/inet.h>
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

// The delay that one peer may cause, beyond what is usual on this network.
#define PATIENCE_US (150 * MS)
// A reply is in time if it takes at most this many times as long as a typical one.
#define ALLOWANCE_FACTOR 8
// A piece takes about this long on a gigabit link. A faster network must not make a usual PC look slow.
#define MIN_TYPICAL_US MS
// A piece takes this long on a link of 20 Mbit/s. If even the quickest has taken longer, it has waited somewhere.
#define MAX_QUICKEST_US (25 * MS)
// A peer has lost when it takes this many times as long as the server. A node's own slow link or CPU delays both.
#define CLEAR_FACTOR 3
// A race that has lasted through an outage of the server ends this long after the server's reply.
#define MAX_GRACE_US (500 * MS)
// The pause doubles each time that a peer is avoided or tested, and shrinks with each quick reply.
#define FIRST_PAUSE_US SECOND
#define MAX_PAUSE_US (600 * SECOND)
// The first pieces wait this long for the connections, which never succeed on a switch that isolates its ports.
#define CONNECTING_US (100 * MS)

struct peer {
  struct connection connection;
  // 0 in a free entry.
  in_addr_t address;
  bool is_earlier;
  bool is_avoided;
  int64_t pause_us, test_us;
  // The fields below describe the connection.
  struct exchange {
    bool is_greeted;
    struct outbox outbox;
    // The unanswered requests, the oldest first.
    struct request {
      uint32_t piece;
      int64_t sent_us;
      // Nobody waits for the reply, which only tests the peer.
      bool is_test;
    } requests[MAX_ASKED];
    int count;
    // The time of the last reply, or of the first request after a rest.
    int64_t busy_since_us;
    // The sum of the delays that quick replies have not made up for.
    int64_t debt_us;
    // The reply that is being read.
    uint32_t word;
    uint8_t *body;
    size_t have;
  } exchange;
};

static struct peer_listener listener;
static struct peer peers[MAX_PEERS];
static in_addr_t own_address;
static int64_t listed_us;
// About a third of the replies are quicker than this.
static int64_t typical_us = 2 * MS;
// The shortest time in which a piece has come, which is about what it needs on this network's ports; 0 at first.
static int64_t quickest_us;
static int peer_count;
// The race with the server. There is only one at a time, so that a room cannot flood a server that is slow already.
static struct race {
  struct peer *peer;
  uint32_t piece;
  // `end_us` is 0 until the server has answered.
  int64_t start_us, end_us;
} race;

#define EACH_PEER(peer) for (struct peer *peer = peers; peer < peers + MAX_PEERS; peer++)

// The finalizer of SplitMix64.
static uint64_t score(uint32_t piece, in_addr_t address) {
  uint64_t value = (uint64_t)piece << 32 | address;
  value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9;
  value = (value ^ value >> 27) * 0x94d049bb133111eb;
  return value ^ value >> 31;
}

static int64_t allowance_us(void) { return ALLOWANCE_FACTOR * typical_us; }

static void note_quickest(int64_t latency_us) { quickest_us = MIN(quickest_us ?: MAX_QUICKEST_US, latency_us); }

static void note_latency(int64_t latency_us) {
  note_quickest(latency_us);
  typical_us += latency_us > typical_us ? typical_us / 32 + 1 : -typical_us / 16;
  typical_us = MAX(typical_us, MIN_TYPICAL_US);
}

// Hands the requests back, except tests. The peer still owes its replies.
static void withdraw_requests(struct exchange *exchange) {
  for (int i = 0; i < exchange->count; i++) {
    if (exchange->requests[i].is_test) continue;
    exchange->requests[i].is_test = true;
    listener.on_missing(exchange->requests[i].piece, true);
  }
}

static void pause_peer(struct peer *peer) {
  peer->pause_us = MIN(MAX(FIRST_PAUSE_US, 2 * peer->pause_us), MAX_PAUSE_US);
  peer->test_us = now_us() + peer->pause_us;
}

static void avoid(struct peer *peer, const char *reason) {
  say("avoiding the peer %s: %s", inet_ntoa((struct in_addr){peer->address}), reason);
  peer->is_avoided = true;
  pause_peer(peer);
  withdraw_requests(&peer->exchange);
}

static void hang_up(struct peer *peer) {
  disconnect(&peer->connection);
  if (peer->exchange.is_greeted) refresh_group();
  peer->exchange.is_greeted = false;
  withdraw_requests(&peer->exchange);
  free(peer->exchange.body);
  peer->exchange = (struct exchange){0};
}

static void reject(struct peer *peer, const char *reason) {
  peer->pause_us = MAX_PAUSE_US;
  avoid(peer, reason);
  hang_up(peer);
}

static struct request *request_for(struct exchange *exchange, uint32_t piece) {
  for (int i = 0; i < exchange->count; i++)
    if (exchange->requests[i].piece == piece) return &exchange->requests[i];
  return NULL;
}

// `bytes` is NULL if the peer lacks the piece.
static void take_reply(struct peer *peer, uint32_t piece, const uint8_t *bytes) {
  struct exchange *exchange = &peer->exchange;
  struct request *found = request_for(exchange, piece), request = *found;
  memmove(found, found + 1, (--exchange->count - (found - exchange->requests)) * sizeof request);
  int64_t now = now_us(), latency_us = now - request.sent_us;
  exchange->debt_us = MAX(0, exchange->debt_us + MIN(latency_us, now - exchange->busy_since_us) - allowance_us());
  exchange->busy_since_us = now;
  if (peer == race.peer && piece == race.piece) exchange->debt_us = 0;
  if (request.is_test && exchange->count == 0) {
    peer->is_avoided = bytes == NULL || latency_us > allowance_us() + CLEAR_FACTOR * server_latency_us();
    exchange->debt_us = 0;
  }
  if (bytes != NULL && !request.is_test) {
    note_latency(latency_us);
    if (exchange->debt_us == 0) peer->pause_us -= peer->pause_us / 64;
  }
  if (bytes != NULL) listener.on_piece(piece, bytes);
  else if (!request.is_test) listener.on_missing(piece, false);
}

static enum progress read_greeting(struct peer *peer) {
  struct exchange *exchange = &peer->exchange;
  if (exchange->body == NULL) exchange->body = allocate(1, sizeof file.id);
  enum progress progress = receive(&peer->connection, exchange->body, sizeof file.id, &exchange->have);
  if (progress != COMPLETE) return progress;
  if (memcmp(exchange->body, file.id, sizeof file.id) != 0) return BROKEN;
  free(exchange->body);
  exchange->body = NULL;
  exchange->is_greeted = true;
  return COMPLETE;
}

// Sets errno to EBADMSG for a wrong reply.
static enum progress read_reply(struct peer *peer) {
  struct exchange *exchange = &peer->exchange;
  bool is_in_body = exchange->body != NULL;
  enum progress progress =
      is_in_body ? receive(&peer->connection, exchange->body, piece_length(ntohl(exchange->word)), &exchange->have)
                 : receive(&peer->connection, &exchange->word, sizeof exchange->word, &exchange->have);
  if (progress != COMPLETE) return progress;
  uint32_t word = ntohl(exchange->word), piece = word & ~WITHOUT_FETCH;
  errno = EBADMSG;
  if (request_for(exchange, piece) == NULL || (is_in_body && !is_right(piece, exchange->body))) return BROKEN;
  if (!is_in_body && word == piece) {
    if ((exchange->body = malloc(PIECE_BYTES)) == NULL) fail("no memory for a piece");
    return COMPLETE;
  }
  take_reply(peer, piece, exchange->body);
  free(exchange->body);
  exchange->body = NULL;
  return COMPLETE;
}

static void handle_peer(struct connection *connection) {
  struct peer *peer = (struct peer *)connection;
  enum progress progress = COMPLETE;
  while (progress == COMPLETE) progress = peer->exchange.is_greeted ? read_reply(peer) : read_greeting(peer);
  if (progress != BROKEN) return;
  if (peer->exchange.is_greeted && errno == EBADMSG) reject(peer, "it sent wrong bytes");
  else hang_up(peer);
}

static void call(struct peer *peer) {
  struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(PEER_PORT), .sin_addr.s_addr = peer->address};
  if (peer->connection.is_open || !connect_from(&peer->connection, 0, to, handle_peer)) return;
  end_when_silent(&peer->connection);
  post(&peer->exchange.outbox, file.id, sizeof file.id);
}

static struct peer *peer_at(in_addr_t address) {
  EACH_PEER(peer)
    if (peer->address == address) return peer;
  return NULL;
}

// Without an answer from the server, the peers stay as they were.
static void take_group(const struct group *group) {
  if (listed_us == 0) listed_us = now_us();
  if (group != NULL) {
    own_address = group->own_address;
    peer_count = group->count;
    EACH_PEER(peer) {
      bool is_listed = peer->address == 0;
      for (int i = 0; i < group->count; i++) is_listed |= group->addresses[i] == peer->address;
      if (is_listed) continue;
      hang_up(peer);
      *peer = (struct peer){0};
    }
    for (int i = 0; i < group->count; i++) {
      struct peer *peer = peer_at(group->addresses[i]) ?: peer_at(0);
      peer->address = group->addresses[i];
      peer->is_earlier = i < group->earlier;
    }
  }
  EACH_PEER(peer)
    if (peer->address != 0) call(peer);
}

void start_peers(struct peer_listener given) {
  listener = given;
  start_tracker(take_group);
}

bool are_peers_known(void) {
  bool is_connecting = false;
  EACH_PEER(peer) is_connecting |= peer->connection.is_open && !peer->exchange.is_greeted;
  return listed_us != 0 && (!is_connecting || is_due(listed_us + CONNECTING_US));
}

// Reacts to a connection from this address, which may be that of a new node. Returns true if it is a known peer's.
bool greet_peer(in_addr_t address) {
  struct peer *peer = peer_at(address);
  if (peer == NULL) refresh_group();
  else call(peer);
  return peer != NULL;
}

static bool send_request(struct peer *peer, uint32_t piece, uint32_t flags) {
  struct exchange *exchange = &peer->exchange;
  if (exchange->count == MAX_ASKED || request_for(exchange, piece) != NULL) return false;
  if (exchange->count == 0) exchange->busy_since_us = now_us();
  exchange->requests[exchange->count++] = (struct request){piece, now_us(), peer->is_avoided};
  return post(&exchange->outbox, &(uint32_t){htonl(piece | flags)}, sizeof piece);
}

// Returns false if the server must be asked.
bool ask_peer(uint32_t piece) {
  struct peer *owner = NULL, *former_owner = NULL, *tested = NULL;
  uint64_t best = score(piece, own_address), best_earlier = 0, best_tested = 0;
  EACH_PEER(peer) {
    if (!peer->exchange.is_greeted) continue;
    uint64_t value = score(piece, peer->address);
    if (peer->is_avoided) {
      if (value > best_tested && peer->exchange.count == 0 && peer->test_us <= now_us())
        tested = peer, best_tested = value;
      continue;
    }
    if (value > best) owner = peer, best = value;
    if (peer->is_earlier && value > best_earlier) former_owner = peer, best_earlier = value;
  }
  if (best_tested > best && send_request(tested, piece, 0)) pause_peer(tested);
  if (owner != NULL) return send_request(owner, piece, 0);
  return former_owner != NULL && send_request(former_owner, piece, WITHOUT_FETCH);
}

void note_piece_from_server(uint32_t piece) {
  note_quickest(server_latency_us());
  if (race.peer == NULL || piece != race.piece || race.end_us != 0) return;
  int64_t now = now_us();
  bool is_owed = request_for(&race.peer->exchange, piece) != NULL;
  race.end_us = is_owed ? MIN(race.start_us + CLEAR_FACTOR * (now - race.start_us), now + MAX_GRACE_US) : now;
}

static void end_race(void) {
  struct peer *peer = race.peer;
  if (!peer->is_avoided && request_for(&peer->exchange, race.piece) != NULL) avoid(peer, "the server is faster");
  race = (struct race){0};
}

static void watch_lateness(struct peer *peer) {
  const struct exchange *exchange = &peer->exchange;
  // A good owner may first have to send two pieces to each other node.
  int64_t limit_us = PATIENCE_US + allowance_us() + 2 * server_latency_us() + 2 * peer_count * quickest_us;
  // A node that others wait for turns to the server sooner, or they would blame it for this peer's delay.
  for (int i = 0; i < exchange->count; i++) {
    const struct request *request = &exchange->requests[i];
    if (listener.is_awaited(request->piece) && is_due(request->sent_us + limit_us / 2)) ask_server(request->piece);
  }
  const struct request *oldest = exchange->requests;
  while (is_damaged_on_server(oldest->piece))
    if (++oldest == exchange->requests + exchange->count) return;
  int64_t late_since_us = MIN(oldest->sent_us, exchange->busy_since_us - exchange->debt_us);
  if (race.peer != NULL || !is_due(late_since_us + limit_us)) return;
  race = (struct race){.peer = peer, .piece = oldest->piece, .start_us = now_us()};
  ask_server(race.piece);
}

// Sends what has been asked since the last call.
void tend_peers(void) {
  tend_tracker();
  if (race.peer != NULL && is_damaged_on_server(race.piece)) race = (struct race){0};
  if (race.end_us != 0 && is_due(race.end_us)) end_race();
  for (bool has_lost_one = true; has_lost_one;) {
    has_lost_one = false;
    EACH_PEER(peer) {
      if (!peer->connection.is_open || flush(&peer->connection, &peer->exchange.outbox)) continue;
      hang_up(peer); // gives its requests to other peers
      tend_tracker();
      has_lost_one = true;
    }
  }
  EACH_PEER(peer)
    if (peer->exchange.count > 0 && !peer->is_avoided) watch_lateness(peer);
}
