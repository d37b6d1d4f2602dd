// The protocol between nodes, and this node's requests to the others.
//
// A client sends the file's id, and the other node repeats it if it has that file. Each request is then a piece's
// number in four bytes, big-endian. The replies come in any order: the same number, and the piece.
#pragma once
#include <netinet/in.h>
#include <stdbool.h>
#include <stdint.h>

// Only root can listen here, so a user cannot pose as the node. NFS takes its source ports from 665 up.
#define PEER_PORT 614

// In a request, this bit asks the node not to fetch the piece. In a reply, it says that no piece follows.
#define WITHOUT_FETCH (1u << 31)

// The most requests that a client may have unanswered.
#define MAX_ASKED 64

struct peer_listener {
  void (*on_piece)(uint32_t piece, const uint8_t *bytes);
  // The piece will not come from the peer that was asked. `may_ask_another` is false if that peer just lacks it.
  void (*on_missing)(uint32_t piece, bool may_ask_another);
  // Returns true if another node waits for the piece from this one.
  bool (*is_awaited)(uint32_t piece);
};

void start_peers(struct peer_listener listener);
bool are_peers_known(void);
bool ask_peer(uint32_t piece);
void note_piece_from_server(uint32_t piece);
bool greet_peer(in_addr_t address);
void tend_peers(void);
