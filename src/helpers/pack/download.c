// Downloads a file in order, from one source at a time, and checks each piece against its hash.
#include "pack.h"
#include <arpa/inet.h>
#include <errno.h>
#include <sodium.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

// A source may keep this node waiting for `timeout_ms`, and earns `credit_ms` of that back with each piece.
struct pace {
  int timeout_ms;
  int credit_ms;
};
// A peer must average 0.5 MB/s. The server is the last resort, and may be slow.
static const struct pace peer_pace = {3000, 500};
static const struct pace server_pace = {30000, 30000};

#define MAX_SERVER_FAILURES 4
// After this many useless peers, only the server is asked.
#define MAX_BANNED 32

struct sources {
  in_addr_t banned[MAX_BANNED];
  int banned_count;
  // The peer that has just failed. It may only have lost its own source, so it is skipped once.
  in_addr_t last_peer;
  int server_failures;
  size_t peer_bytes;
};

// Returns 0 if the download is complete, EBADMSG for a wrong piece, or the error of the connection. Closes `fd`.
static int receive(struct download *download, int fd, struct pace pace) {
  int64_t budget_ms = pace.timeout_ms;
  int error = 0;
  while (error == 0 && download->have < download->wanted) {
    uint8_t *piece = download->data + download->have, hash[HASH_BYTES];
    size_t length = MIN(PIECE_BYTES, download->size - download->have);
    if (!read_all(fd, piece, length, &budget_ms)) {
      error = errno;
      break;
    }
    // Without sodium_init() this is the portable code. It outruns the network, and emulated AVX2 ten times over.
    crypto_generichash_blake2b(hash, sizeof hash, piece, length, NULL, 0);
    if (memcmp(hash, download->hashes + download->have / PIECE_BYTES * HASH_BYTES, HASH_BYTES) != 0) {
      error = EBADMSG;
      break;
    }
    pthread_mutex_lock(&download->lock);
    download->have += length;
    pthread_cond_broadcast(&download->changed);
    pthread_mutex_unlock(&download->lock);
    budget_ms = MIN(pace.timeout_ms, budget_ms + pace.credit_ms);
  }
  close(fd);
  return error;
}

static const char *describe(int error) { return error == EBADMSG ? "it sent wrong bytes" : strerror(error); }

static struct peers usable_peers(const struct download *download, const struct sources *sources) {
  struct peers offered = announce(download), usable = {.rank = offered.rank};
  for (int i = 0; i < offered.count && sources->banned_count < MAX_BANNED; i++) {
    bool is_usable = offered.addresses[i] != sources->last_peer;
    for (int j = 0; j < sources->banned_count; j++) is_usable &= offered.addresses[i] != sources->banned[j];
    if (is_usable) usable.addresses[usable.count++] = offered.addresses[i];
  }
  return usable;
}

// Returns false if no peer responds. Otherwise the download has advanced or a peer is banned, which bounds the calls.
static bool try_peers(struct download *download, struct sources *sources) {
  struct peers peers = usable_peers(download, sources);
  int fd = connect_to_first(download, &peers, &sources->last_peer);
  if (fd < 0) return false;
  size_t start = download->have;
  int error = receive(download, fd, peer_pace);
  sources->peer_bytes += download->have - start;
  if (error != 0) say("giving up on peer %s: %s", inet_ntoa((struct in_addr){sources->last_peer}), describe(error));
  if (error == EBADMSG || download->have == start) sources->banned[sources->banned_count++] = sources->last_peer;
  return true;
}

static void try_server(struct download *download, struct sources *sources) {
  size_t start = download->have;
  int fd = ask_server(download, "", &start, server_pace.timeout_ms);
  int error = fd < 0 ? errno : receive(download, fd, server_pace);
  if (error == 0) return;
  sources->server_failures = download->have > start ? 1 : sources->server_failures + 1;
  if (error == EBADMSG || error == ENOENT || sources->server_failures == MAX_SERVER_FAILURES)
    fail("cannot get %s from the server: %s", download->path, describe(error));
  sleep(sources->server_failures);
}

// Exits if the server fails too.
void download_pieces(struct download *download) {
  struct sources sources = {0};
  while (download->have < download->wanted)
    if (!try_peers(download, &sources)) try_server(download, &sources);
  say("%s: %.1f MB from peers, %.1f MB from the server%s", strrchr(download->path, '/') + 1, sources.peer_bytes / 1e6,
      (download->have - sources.peer_bytes) / 1e6, download->have < download->size ? "; no memory for the rest" : "");
}
