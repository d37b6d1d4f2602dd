// Answers the reads of a block device from the file's pieces, in the transmission phase of the NBD protocol
// (linux/nbd.h). A read waits until its pieces have arrived, and never fails for the lack of one.
#include "stream.h"
#include "fetch.h"
#include "loop.h"
#include "peers.h"
#include "pieces.h"
#include "seed.h"
#include "system.h"
#include <endian.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/nbd.h>
#include <malloc.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

// The kernel's largest request.
#define MAX_READ_BYTES (32u << 20)
// Squashfs reads one block at a time, so a long file would pay a round trip for each. The pieces that are fetched ahead
// are half as many as have been read in a row, up to this number.
#define MAX_AHEAD 8

// A read has its own copy of the bytes, since the kernel may take one piece back while it waits for another.
struct read {
  struct read *next;
  size_t offset, length;
  uint32_t first_piece, last_piece, missing;
  bool has_piece[MAX_READ_BYTES / PIECE_BYTES + 1];
  struct nbd_reply reply;
  uint8_t bytes[];
};
_Static_assert(offsetof(struct read, bytes) == offsetof(struct read, reply) + sizeof(struct nbd_reply), "one write");

static struct connection device;
static struct nbd_request request;
static size_t request_have;
static struct read *waiting;
static bool *was_read;

static void copy_part(struct read *read, uint32_t piece, const uint8_t *bytes) {
  size_t start = (size_t)piece * PIECE_BYTES, from = MAX(start, read->offset);
  memcpy(read->bytes + (from - read->offset), bytes + (from - start),
         MIN(start + PIECE_BYTES, read->offset + read->length) - from);
}

static void note_copied(struct read *read, uint32_t piece) {
  read->has_piece[piece - read->first_piece] = true;
  read->missing--;
}

// The kernel always reads its socket, so this write does not block for long.
static void reply(struct read *read) {
  if (device.is_open && !write_all(device.fd, &read->reply, sizeof read->reply + read->length)) disconnect(&device);
  free(read);
}

static void on_piece(uint32_t piece, const uint8_t *bytes) {
  for (struct read **place = &waiting, *read; (read = *place) != NULL;) {
    if (piece >= read->first_piece && piece <= read->last_piece && !read->has_piece[piece - read->first_piece]) {
      copy_part(read, piece, bytes);
      note_copied(read, piece);
    }
    if (read->missing > 0) place = &read->next;
    else {
      *place = read->next;
      reply(read);
    }
  }
}

static void read_ahead(uint32_t first, uint32_t last) {
  uint32_t in_a_row = 0;
  while (in_a_row < MIN(first, 2 * MAX_AHEAD) && was_read[first - in_a_row - 1]) in_a_row++;
  for (uint32_t piece = first; piece <= last; piece++) was_read[piece] = true;
  // A piece that has been read before is in the kernel's cache, unpacked.
  for (uint32_t piece = last + 1; piece <= last + in_a_row / 2 && piece < file.pieces && !was_read[piece]; piece++)
    if (stored_piece(piece) == NULL) want(piece);
}

static void take_request(void) {
  size_t offset = be64toh(request.from), length = be32toh(request.len);
  bool is_valid = (be32toh(request.type) & 0xffff) == NBD_CMD_READ && length > 0 && length <= MAX_READ_BYTES &&
                  offset < file.size && length <= file.size - offset;
  struct read *read = malloc(sizeof *read + (is_valid ? length : 0));
  if (read == NULL) fail("no memory for a read");
  *read = (struct read){.reply = {.magic = htobe32(NBD_REPLY_MAGIC), .error = htobe32(is_valid ? 0 : EINVAL)}};
  memcpy(read->reply.handle, request.handle, sizeof request.handle);
  if (!is_valid) return reply(read);
  read->offset = offset;
  read->length = length;
  read->first_piece = offset / PIECE_BYTES;
  read->last_piece = (offset + length - 1) / PIECE_BYTES;
  read->missing = read->last_piece - read->first_piece + 1;
  for (uint32_t piece = read->first_piece; piece <= read->last_piece; piece++) {
    const uint8_t *bytes = stored_piece(piece);
    if (bytes != NULL) copy_part(read, piece, bytes);
    if (bytes != NULL && stored_piece(piece) != NULL) note_copied(read, piece);
    else want(piece);
  }
  read_ahead(read->first_piece, read->last_piece);
  if (read->missing == 0) return reply(read);
  read->next = waiting;
  waiting = read;
}

static void handle_device(struct connection *connection) {
  enum progress progress = COMPLETE;
  while (connection->is_open && (progress = receive(connection, &request, sizeof request, &request_have)) == COMPLETE) {
    if (request.magic != htobe32(NBD_REQUEST_MAGIC) || request.type == htobe32(NBD_CMD_DISC)) break;
    take_request();
  }
  if (progress != WAITING) disconnect(connection);
}

// Returns once the peers are known.
void start_stream(void) {
  // The buffers of reads are reused, and not mapped each time.
  mallopt(M_MMAP_THRESHOLD, 2 << 20);
  mallopt(M_TRIM_THRESHOLD, 4 << 20);
  open_store(-1, 0);
  was_read = allocate(file.pieces, sizeof *was_read);
  // The root matters more than the help for other nodes.
  if (!start_seeding()) warn("other nodes get no pieces, since TCP port %d cannot be opened: %m", PEER_PORT);
  start_fetching(on_piece);
}

// The kernel repeats the reads that an earlier socket has left unanswered.
void serve_reads(int fd) {
  for (struct read *next; waiting != NULL; waiting = next) {
    next = waiting->next;
    free(waiting);
  }
  request_have = 0;
  if (fcntl(fd, F_SETFL, 0) < 0) fail("the reads must come from a socket: %m");
  setsockopt(fd, SOL_SOCKET, SO_SNDBUFFORCE, &(int){1 << 20}, sizeof(int)); // a whole reply in one write
  watch(&device, fd, handle_device);
}

bool is_serving_reads(void) { return device.is_open; }

// Serves another program in place of the kernel, until that closes the socket.
int stream_to_stdin(const char *url, const char *piece_list) {
  int list_fd = open(piece_list, O_RDONLY);
  if (list_fd < 0) fail("cannot read %s: %m", piece_list);
  describe_file(url, list_fd);
  outlast_server();
  start_stream();
  serve_reads(STDIN_FILENO);
  while (is_serving_reads()) run_once();
  char line[256];
  describe_fetched(line, sizeof line);
  say("%s", line);
  return 0;
}
