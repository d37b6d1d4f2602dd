// Serves pieces to other nodes. peers.h describes the protocol.
//
// A room often asks for one piece at the same time. If all shared the port, all would get it last, and would then ask
// the next owner together, while the other ports are idle. So pieces are sent in turns, the oldest request first.
#include "seed.h"
#include "fetch.h"
#include "loop.h"
#include "peers.h"
#include "pieces.h"
#include "server.h"
#include "system.h"
#include "tracker.h"
#include <errno.h>
#include <linux/sockios.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/param.h>
#include <sys/uio.h>
#include <unistd.h>

// There is room for the group, and for as many nodes that the server has not named yet.
#define MAX_CLIENTS (2 * MAX_PEERS)
// The pieces that are sent at once. The second keeps the port busy while the first waits for acknowledgements.
#define MAX_TURNS 2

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
    // 0 if the piece is refused, which is said at once.
    int64_t asked_us;
  } replies[MAX_ASKED];
  int count;
  bool is_writing;
  // The bytes of the first reply that have been sent, and its first word.
  size_t sent;
  uint32_t word;
  // The start of its turn, until the piece has left the socket, and else 0.
  int64_t turn_us;
};

static struct client clients[MAX_CLIENTS];
static struct connection listener;
// Four of five turns are shorter than this. The next client waits at most twice as long for one that is slow or dead.
static int64_t usual_turn_us = MS;

#define EACH_CLIENT(client) for (struct client *client = clients; client < clients + MAX_CLIENTS; client++)

static void drop(struct client *client) {
  disconnect(&client->connection);
  if (client->is_greeted) refresh_group();
  *client = (struct client){0};
}

// Writes the rest of the first reply. Returns false if the connection must end.
static bool write_reply(struct client *client) {
  uint32_t piece = client->replies[0].piece;
  size_t length = ntohl(client->word) == piece ? piece_length(piece) : 0;
  while (client->sent < sizeof client->word + length) {
    const uint8_t *bytes = length > 0 ? stored_piece(piece) : file.id;
    if (bytes == NULL) return false; // the kernel has taken it back meanwhile
    size_t sent = client->sent, head = MIN(sent, sizeof client->word);
    struct iovec parts[] = {{(uint8_t *)&client->word + head, sizeof client->word - head},
                            {(uint8_t *)bytes + sent - head, length - (sent - head)}};
    ssize_t written = writev(client->connection.fd, parts, 2);
    if (written < 0) return errno == EAGAIN;
    client->sent += written;
  }
  client->sent = 0;
  client->is_writing = false;
  memmove(client->replies, client->replies + 1, --client->count * sizeof *client->replies);
  return true;
}

// Returns false if the connection must end.
static bool continue_reply(struct client *client) {
  if (client->is_writing && !write_reply(client)) return false;
  if (client->is_writing || client->turn_us == 0) return true;
  int unsent;
  if (ioctl(client->connection.fd, SIOCOUTQNSD, &unsent) < 0) return false;
  if (unsent > 0) {
    wake_when_writable(&client->connection);
    return true;
  }
  usual_turn_us += now_us() - client->turn_us > usual_turn_us ? usual_turn_us / 8 : -usual_turn_us / 32;
  usual_turn_us = MAX(usual_turn_us, MS);
  client->turn_us = 0;
  return true;
}

// A reply that says that no piece follows needs no turn.
static void begin_reply(struct client *client, int index) {
  struct reply reply = client->replies[index];
  memmove(client->replies + 1, client->replies, index * sizeof reply);
  client->replies[0] = reply;
  bool has_piece = stored_piece(reply.piece) != NULL;
  client->word = htonl(reply.piece | (has_piece ? 0 : WITHOUT_FETCH));
  client->is_writing = true;
  if (has_piece) client->turn_us = now_us();
  if (!continue_reply(client)) drop(client);
}

// Sends the replies whose turn has come.
static void send_replies(void) {
  for (;;) {
    struct client *next = NULL;
    int index = 0, turns = 0;
    EACH_CLIENT(client) {
      if (client->turn_us != 0) turns += !is_due(client->turn_us + 2 * usual_turn_us);
      else if (!client->is_writing)
        for (int i = 0; i < client->count; i++) {
          const struct reply *reply = &client->replies[i];
          if (!reply->is_waiting && (next == NULL || reply->asked_us < next->replies[index].asked_us))
            next = client, index = i;
        }
    }
    if (next == NULL || (turns >= MAX_TURNS && next->replies[index].asked_us != 0)) return;
    begin_reply(next, index);
  }
}

// Ends the wait of the nodes that have asked for a piece that has just arrived.
static void offer_piece(uint32_t piece) {
  EACH_CLIENT(client)
    for (int i = 0; i < client->count; i++)
      if (client->replies[i].piece == piece) client->replies[i].is_waiting = false;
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
  bool is_stored = stored_piece(piece) != NULL, is_waiting = !is_stored && (word == piece || is_asked_of_server(piece));
  client->replies[client->count++] = (struct reply){piece, is_waiting, is_stored || is_waiting ? now_us() : 0};
  if (is_waiting) want_for_peer(piece);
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
  if (progress == BROKEN || !continue_reply(client)) drop(client);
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
    setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){1}, sizeof(int)); // writable only when all has left
    watch(&client->connection, fd, handle_client);
    end_when_silent(&client->connection);
  }
}

// Returns false and sets errno if the port cannot be opened.
bool start_seeding(void) {
  set_seeder((struct seeder){offer_piece, send_replies});
  int fd = listen_tcp(INADDR_ANY, PEER_PORT, SOCK_NONBLOCK | SOCK_CLOEXEC);
  if (fd >= 0) watch(&listener, fd, accept_clients);
  return fd >= 0;
}
