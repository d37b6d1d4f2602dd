// Serves pieces to other nodes. peers.h describes the protocol.
#include "seed.h"
#include "fetch.h"
#include "loop.h"
#include "peers.h"
#include "pieces.h"
#include "server.h"
#include "system.h"
#include "tracker.h"
#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/uio.h>
#include <unistd.h>

// There is room for the group, and for as many nodes that the server has not named yet.
#define MAX_CLIENTS (2 * MAX_PEERS)

struct client {
  struct connection connection;
  in_addr_t address;
  bool is_peer, is_greeted;
  // The greeting or request that is being read.
  uint8_t input[sizeof file.id];
  size_t have;
  struct reply {
    uint32_t piece;
    bool is_waiting;
  } replies[MAX_ASKED];
  int count;
  // The bytes of the first reply that have been sent, and its first word.
  size_t sent;
  uint32_t word;
};

static struct client clients[MAX_CLIENTS];
static struct connection listener;

#define EACH_CLIENT(client) for (struct client *client = clients; client < clients + MAX_CLIENTS; client++)

static void drop(struct client *client) {
  disconnect(&client->connection);
  if (client->is_greeted) refresh_group();
  *client = (struct client){0};
}

// Moves a reply that can be sent to the front. Returns false if there is none.
static bool choose_reply(struct client *client) {
  for (int i = 0; i < client->count; i++) {
    struct reply reply = client->replies[i];
    if (reply.is_waiting) continue;
    memmove(client->replies + 1, client->replies, i * sizeof reply);
    client->replies[0] = reply;
    client->word = htonl(reply.piece | (stored_piece(reply.piece) == NULL ? WITHOUT_FETCH : 0));
    return true;
  }
  return false;
}

// Returns false if the connection must end.
static bool send_replies(struct client *client) {
  while (client->sent > 0 || choose_reply(client)) {
    uint32_t piece = client->replies[0].piece;
    size_t length = ntohl(client->word) == piece ? piece_length(piece) : 0, sent = client->sent;
    const uint8_t *bytes = length > 0 ? stored_piece(piece) : file.id;
    if (bytes == NULL) return false; // the kernel has taken it back meanwhile
    size_t head = sent < sizeof client->word ? sent : sizeof client->word;
    struct iovec parts[] = {{(uint8_t *)&client->word + head, sizeof client->word - head},
                            {(uint8_t *)bytes + sent - head, length - (sent - head)}};
    ssize_t written = writev(client->connection.fd, parts, 2);
    if (written < 0) return errno == EAGAIN;
    client->sent += written;
    if (client->sent < sizeof client->word + length) continue;
    client->sent = 0;
    memmove(client->replies, client->replies + 1, --client->count * sizeof *client->replies);
  }
  return true;
}

// Sends a piece that has just arrived to the nodes that wait for it.
static void offer_piece(uint32_t piece) {
  EACH_CLIENT(client) {
    bool is_asked = false;
    for (int i = 0; i < client->count; i++) {
      if (client->replies[i].piece != piece) continue;
      client->replies[i].is_waiting = false;
      is_asked = true;
    }
    if (is_asked && !send_replies(client)) drop(client);
  }
}

static bool take_greeting(struct client *client) {
  if (memcmp(client->input, file.id, sizeof file.id) != 0) return false;
  client->is_greeted = true;
  client->is_peer = greet_peer(client->address);
  return write(client->connection.fd, file.id, sizeof file.id) == sizeof file.id;
}

static bool take_request(struct client *client) {
  uint32_t word;
  memcpy(&word, client->input, sizeof word);
  word = ntohl(word);
  uint32_t piece = word & ~WITHOUT_FETCH;
  if (piece >= file.pieces || client->count == MAX_ASKED) return false;
  bool is_waiting = stored_piece(piece) == NULL && (word == piece || is_asked_of_server(piece));
  client->replies[client->count++] = (struct reply){piece, is_waiting};
  if (is_waiting) want_for_peer(piece, offer_piece);
  return true;
}

static void handle_client(struct connection *connection) {
  struct client *client = (struct client *)connection;
  enum progress progress = COMPLETE;
  while (progress == COMPLETE) {
    bool is_greeted = client->is_greeted;
    progress = receive(connection, client->input, is_greeted ? sizeof(uint32_t) : sizeof file.id, &client->have);
    if (progress == COMPLETE && !(is_greeted ? take_request(client) : take_greeting(client))) progress = BROKEN;
  }
  if (progress == BROKEN || !send_replies(client)) drop(client);
}

// An address gets one entry, and strangers give way, so that nobody can keep the group out.
static struct client *entry_for(in_addr_t address) {
  struct client *unused = NULL, *stranger = clients;
  EACH_CLIENT(client) {
    if (client->address == address) return client;
    if (!client->connection.is_open) unused = client;
    else if (!client->is_peer) stranger = client;
  }
  return unused ?: stranger;
}

static void accept_clients(struct connection *connection) {
  struct sockaddr_in from;
  int fd;
  while ((fd = accept4(connection->fd, &from, &(socklen_t){sizeof from}, SOCK_NONBLOCK | SOCK_CLOEXEC)) >= 0) {
    struct client *client = entry_for(from.sin_addr.s_addr);
    drop(client);
    client->address = from.sin_addr.s_addr;
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    watch(&client->connection, fd, handle_client);
    end_when_silent(&client->connection);
  }
}

// Returns false and sets errno if the port cannot be opened.
bool start_seeding(void) {
  int fd = listen_tcp(INADDR_ANY, PEER_PORT, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd >= 0) watch(&listener, fd, accept_clients);
  return fd >= 0;
}
