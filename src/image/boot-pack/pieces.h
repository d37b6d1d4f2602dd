// The file that a node gets and serves, and the pieces of it that are in memory.
#pragma once
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

// The format of a piece list, as src/image/boot/pieces.ts writes it.
#define PIECE_BYTES (64u << 10)
#define HASH_BYTES 32

struct file {
  struct sockaddr_in server;
  const char *path;
  size_t size;
  uint32_t pieces;
  // The start of the list's hash, by which two nodes see that they have the same file.
  uint8_t id[8];
};
extern struct file file;

void describe_file(const char *url, int list_fd);
size_t piece_length(uint32_t piece);
bool is_right(uint32_t piece, const uint8_t *bytes);

uint8_t *open_store(int output_fd, uint32_t pinned_pieces);
void unpin_pieces(void);
void store_piece(uint32_t piece, const uint8_t *bytes);
const uint8_t *stored_piece(uint32_t piece);
