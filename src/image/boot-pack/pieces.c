// Checks pieces against the server's list, and keeps them in memory that the kernel may take back at any time
// (MADV_FREE). Such a page then reads as zeros. So each page has a witness, the place of a byte that is not zero.
#include "pieces.h"
#include "system.h"
#include <arpa/inet.h>
#include <endian.h>
#include <sodium.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/stat.h>

#define PAGE_BYTES 4096
#define MAX_FILE_BYTES (64ull << 30)

struct slot {
  bool is_filled;
  // PAGE_BYTES for a page of zeros, which cannot be lost.
  uint16_t witnesses[PIECE_BYTES / PAGE_BYTES];
};

struct file file;
static const uint8_t *hashes;
static uint8_t *store;
static struct slot *slots;
// The kernel may not take the pieces before this one.
static uint32_t pinned;

// Without sodium_init() this is the portable code. It outruns the network, and emulated AVX2 ten times over.
static void hash_into(uint8_t *output, size_t output_length, const uint8_t *bytes, size_t length) {
  uint8_t hash[64];
  crypto_generichash_blake2b(hash, sizeof hash, bytes, length, NULL, 0);
  memcpy(output, hash, output_length);
}

static void parse_url(const char *url) {
  char address[16];
  int port = 80, length = 0;
  if (sscanf(url, "http://%15[0-9.]%n:%5d%n", address, &length, &port, &length) < 1 || url[length] != '/' ||
      strlen(url) > 255 || inet_pton(AF_INET, address, &file.server.sin_addr) != 1)
    fail("%s is not of the form http://ADDRESS[:PORT]/PATH", url);
  file.server.sin_family = AF_INET;
  file.server.sin_port = htons(port);
  file.path = url + length;
}

// The list is the size of the file in eight bytes, then a hash for each piece.
void describe_file(const char *url, int list_fd) {
  parse_url(url);
  struct stat about;
  if (fstat(list_fd, &about) < 0) fail("cannot read the piece list: %m");
  const uint8_t *list = mmap(NULL, about.st_size, PROT_READ, MAP_PRIVATE, list_fd, 0);
  uint64_t size = list == MAP_FAILED || about.st_size < 8 ? 0 : be64toh(*(const uint64_t *)list);
  if (size == 0 || size > MAX_FILE_BYTES ||
      (uint64_t)about.st_size != sizeof size + howmany(size, PIECE_BYTES) * HASH_BYTES)
    fail("the piece list of %s has another format; run farm image update", file.path);
  file.size = size;
  file.pieces = howmany(size, PIECE_BYTES);
  hashes = list + sizeof size;
  hash_into(file.id, sizeof file.id, list, about.st_size);
}

size_t piece_length(uint32_t piece) { return MIN(PIECE_BYTES, file.size - (size_t)piece * PIECE_BYTES); }

bool is_right(uint32_t piece, const uint8_t *bytes) {
  uint8_t hash[HASH_BYTES];
  hash_into(hash, sizeof hash, bytes, piece_length(piece));
  return memcmp(hash, hashes + (size_t)piece * HASH_BYTES, HASH_BYTES) == 0;
}

// Returns the place of the whole file, which is the file `output_fd` unless that is -1.
uint8_t *open_store(int output_fd, uint32_t pinned_pieces) {
  int flags = output_fd < 0 ? MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE : MAP_SHARED;
  store = mmap(NULL, file.size, PROT_READ | PROT_WRITE, flags, output_fd, 0);
  if (store == MAP_FAILED || munlock(store, file.size) < 0) fail("no memory for %s: %m", file.path);
  madvise(store, file.size, MADV_NOHUGEPAGE); // fails only in a kernel that has no huge pages
  slots = allocate(file.pieces, sizeof *slots);
  pinned = pinned_pieces;
  return store;
}

static void release(uint8_t *bytes, size_t length) {
  if (madvise(bytes, length, MADV_FREE) < 0) fail("cannot release the memory of pieces: %m");
}

void unpin_pieces(void) {
  pinned = 0;
  release(store, file.size);
}

void store_piece(uint32_t piece, const uint8_t *bytes) {
  size_t length = piece_length(piece);
  struct slot *slot = &slots[piece];
  for (size_t page = 0; page < howmany(length, PAGE_BYTES); page++) {
    size_t start = page * PAGE_BYTES, end = MIN(length, start + PAGE_BYTES), at = start;
    while (at < end && bytes[at] == 0) at++;
    slot->witnesses[page] = at == end ? PAGE_BYTES : at - start;
  }
  slot->is_filled = true;
  uint8_t *place = store + (size_t)piece * PIECE_BYTES;
  madvise(place, length, MADV_POPULATE_WRITE); // one call in place of a fault for each page, since Linux 5.14
  memcpy(place, bytes, length);
  if (piece >= pinned) release(place, length);
}

// Returns NULL if the piece has not arrived or is lost. A copy is whole if this still succeeds after it was made.
const uint8_t *stored_piece(uint32_t piece) {
  struct slot *slot = &slots[piece];
  const uint8_t *place = store + (size_t)piece * PIECE_BYTES;
  atomic_thread_fence(memory_order_seq_cst);
  for (size_t page = 0; slot->is_filled && page < howmany(piece_length(piece), PAGE_BYTES); page++) {
    uint16_t witness = slot->witnesses[page];
    if (witness != PAGE_BYTES && ((const volatile uint8_t *)place)[page * PAGE_BYTES + witness] == 0)
      slot->is_filled = false;
  }
  return slot->is_filled ? place : NULL;
}
