// farm-pack get: downloads a whole file, and leaves a process without privileges that serves it to other nodes.
#include "get.h"
#include "fetch.h"
#include "loop.h"
#include "peers.h"
#include "pieces.h"
#include "seed.h"
#include "system.h"
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <unistd.h>

#define NOBODY 65534
// A pack unpacks to over three times its size. Both must fit beside the programs, or the kernel would drop the oldest
// pages, which are the most useful.
#define MEMORY_PER_PACK_BYTE 7
// The pieces in flight. They are asked for in batches, which the server sends at less cost.
#define WINDOW 16
#define BATCH 4

// The download is the pieces before `wanted`. Those before `next` have been asked for.
static uint32_t wanted, next, in_flight;
// The rest of a pack that goes to stdout.
static const uint8_t *output_bytes;
static size_t unwritten;

static void on_piece(uint32_t piece, __attribute__((unused)) const uint8_t *bytes) {
  if (piece < next && in_flight > 0) in_flight--;
}

static void download(void) {
  for (;;) {
    for (uint32_t limit = in_flight <= WINDOW - BATCH ? WINDOW : 0; next < wanted && in_flight < limit; next++) {
      if (stored_piece(next) != NULL) continue; // another node has wanted it
      in_flight++;
      want(next);
    }
    if (in_flight == 0) return;
    run_once();
  }
}

static int create_output(const char *path) {
  int fd = open(path, O_RDWR | O_CREAT | O_TRUNC, 0600);
  if (fd < 0 || fallocate(fd, 0, 0, file.size) < 0) fail("cannot create %s: %m", path);
  return fd;
}

static void on_output_ready(struct connection *connection) {
  while (unwritten > 0) {
    ssize_t written = write(connection->fd, output_bytes, unwritten);
    if (written < 0 && errno == EAGAIN) return;
    if (written < 0) say("the pack was not read to its end: %m");
    output_bytes += MAX(0, written);
    unwritten = written < 0 ? 0 : unwritten - written;
  }
}

// Unpacking takes seconds, in which other nodes must still get their pieces.
static void write_pack(const uint8_t *bytes, size_t length) {
  static struct connection connection = {.fd = STDOUT_FILENO};
  struct stat about;
  output_bytes = bytes;
  unwritten = length;
  if (fstat(STDOUT_FILENO, &about) < 0) fail("cannot write the pack: %m");
  if (S_ISFIFO(about.st_mode) || S_ISSOCK(about.st_mode)) {
    fcntl(STDOUT_FILENO, F_SETPIPE_SZ, 1 << 20); // fewer context switches
    fcntl(STDOUT_FILENO, F_SETFL, O_NONBLOCK);
    watch(&connection, STDOUT_FILENO, on_output_ready);
  }
  on_output_ready(&connection);
  while (unwritten > 0) run_once();
  disconnect(&connection);
}

// Without `output`, the file goes to stdout, and is cut short if memory is.
int get(const char *url, const char *piece_list, const char *output) {
  closefrom(STDERR_FILENO + 1); // the consoles of the initramfs
  int list_fd = open(piece_list, O_RDONLY);
  if (list_fd < 0) fail("cannot read %s: %m", piece_list);
  describe_file(url, list_fd);
  close(list_fd);
  int null = open("/dev/null", O_RDWR), done = continue_in_background();
  wanted = output != NULL ? file.pieces : MIN(file.pieces, available_memory() / MEMORY_PER_PACK_BYTE / PIECE_BYTES);
  const uint8_t *bytes = open_store(output != NULL ? create_output(output) : -1, wanted);
  if (!start_seeding()) fail("cannot listen on TCP port %d: %m", PEER_PORT);
  if (chdir("/") < 0 || setgroups(0, NULL) < 0 || setgid(NOBODY) < 0 || setuid(NOBODY) < 0)
    fail("cannot drop privileges: %m");
  start_fetching(on_piece);
  download();
  char line[256];
  describe_fetched(line, sizeof line);
  say("%s%s", line, wanted < file.pieces ? "; no memory for the rest" : "");
  outlast_server();
  if (output == NULL) {
    write_pack(bytes, MIN(file.size, (size_t)wanted * PIECE_BYTES));
    unpin_pieces();
  }
  end_foreground(done, null);
  for (;;) run_once();
}
