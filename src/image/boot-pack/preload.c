// farm-pack preload: loads the files of a boot pack into the page cache of the NFS root, before anything else uses it.
// For a moment the mount's connection goes to this program instead of the server (dstaddr in net/sunrpc/sysfs.c).
// src/image/boot/boot-pack.ts describes the format.
#include "preload.h"
#include "nfs-reads.h"
#include "system.h"
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>
#include <zstd.h>

#define SWITCH_TIMEOUT_S 10
// src/image/boot/boot-pack.ts has these two numbers too.
#define RANGE_BYTES (1u << 20)
#define MAX_FILES 16384

static struct packed_file files[MAX_FILES];

// Decompresses the next bytes of stdin. Returns false if the pack ends before, as one that was cut short does.
static bool unpack(ZSTD_DCtx *pack, void *bytes, size_t length) {
  static uint8_t compressed[128 << 10];
  static ZSTD_inBuffer input = {compressed, 0, 0};
  ZSTD_outBuffer output = {bytes, length, 0};
  for (;;) {
    size_t result = ZSTD_decompressStream(pack, &output, &input);
    if (ZSTD_isError(result)) fail("the boot pack is damaged: %s", ZSTD_getErrorName(result));
    if (output.pos == length) return true;
    if (input.pos < input.size) continue;
    ssize_t got = read(STDIN_FILENO, compressed, sizeof compressed);
    if (got <= 0) return false;
    input = (ZSTD_inBuffer){compressed, got, 0};
  }
}

// Reads a line without its newline. Returns false if it is incomplete or too long.
static bool unpack_line(ZSTD_DCtx *pack, char *line, size_t room) {
  for (size_t at = 0; at < room && unpack(pack, line + at, 1); at++) {
    if (line[at] != '\n') continue;
    line[at] = '\0';
    return true;
  }
  return false;
}

// The file is the image's own if it has its number, size and times. An overlay has another number, and a change by
// the node sets the ctime. The kernel validates its cache by the same attributes.
static void open_unchanged(struct packed_file *file, int root, const char *path, uint64_t id, struct timespec time) {
  struct stat found = {0};
  bool is_same = fstatat(root, path, &found, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(found.st_mode) &&
                 found.st_ino == id && (uint64_t)found.st_size == file->size &&
                 memcmp(&found.st_mtim, &time, sizeof time) == 0 && memcmp(&found.st_ctim, &time, sizeof time) == 0;
  file->fd = is_same ? openat(root, path, O_RDONLY | O_NOFOLLOW) : -1;
  file->found = found;
}

// Opens the files of the index, as far as they fit into `room` bytes. Returns their number.
static int open_files(ZSTD_DCtx *pack, const char *root_path, uint64_t room) {
  int root = open(root_path, O_PATH | O_DIRECTORY), count = 0;
  if (root < 0) fail("cannot open %s: %m", root_path);
  char line[PATH_MAX + 128];
  uint64_t total = 0;
  while (unpack_line(pack, line, sizeof line)) {
    if (line[0] == '\0') return count;
    struct packed_file file = {0};
    uint64_t id;
    struct timespec time;
    int path_at;
    int fields = sscanf(line, "%" SCNu64 " %" SCNu64 " %" SCNu64 " %" SCNu64 " %ld %ld %n", &id, &file.size,
                        &file.gap_offset, &file.gap_bytes, &time.tv_sec, &time.tv_nsec, &path_at);
    if (count == MAX_FILES || fields != 6) break;
    total += file.size - file.gap_bytes;
    if (total > room) continue;
    open_unchanged(&file, root, line + path_at, id, time);
    files[count++] = file;
  }
  fail("the boot pack has no index");
}

// Adds the bytes that it loads to `loaded`. Returns false at the end of the pack, or if the kernel stops reading.
static bool load_file(ZSTD_DCtx *pack, struct nfs_reads *reads, struct packed_file file, uint64_t *loaded) {
  static uint8_t range[RANGE_BYTES];
  for (uint64_t offset = 0; offset < file.size; offset += RANGE_BYTES) {
    if (offset >= file.gap_offset && offset - file.gap_offset < file.gap_bytes) continue;
    size_t length = MIN(RANGE_BYTES, file.size - offset);
    if (!unpack(pack, range, length)) return false;
    if (file.fd < 0) continue;
    if (!load_range(reads, &file, offset, range, length)) {
      say("the kernel does not read from the boot pack: %m");
      return false;
    }
    *loaded += length;
  }
  return true;
}

static bool is_locked(const char *dstaddr) {
  char path[PATH_MAX], state[256] = "";
  snprintf(path, sizeof path, "%.*sxprt_state", (int)(strlen(dstaddr) - strlen("dstaddr")), dstaddr);
  int fd = open(path, O_RDONLY);
  if (fd < 0 || read(fd, state, sizeof state - 1) < 0) fail("cannot read %s: %m", path);
  close(fd);
  return strstr(state, "LOCKED") != NULL;
}

// The write waits for the connection's lock, but the end of a call does not wake it (xprt_clear_locked in
// net/sunrpc/xprt.c). So this waits first, and the alarm ends the program if it still loses the race.
static void set_destination(const char *dstaddr, const char *address) {
  alarm(SWITCH_TIMEOUT_S);
  while (is_locked(dstaddr)) usleep(1000);
  int fd = open(dstaddr, O_WRONLY);
  if (fd < 0 || dprintf(fd, "%s\n", address) < 0) fail("cannot write %s: %m", dstaddr);
  close(fd);
  alarm(0);
}

// After a failure the mount may still point here, and the caller must write the server's address to `dstaddr`.
int preload(const char *root, int port, const char *dstaddr) {
  char server[64];
  FILE *address = fopen(dstaddr, "r");
  if (address == NULL || fscanf(address, "%63s", server) != 1) fail("cannot read %s: %m", dstaddr);
  fclose(address);
  struct rlimit descriptors = {MAX_FILES + 16, MAX_FILES + 16};
  if (setrlimit(RLIMIT_NOFILE, &descriptors) < 0) fail("cannot raise the limit of open files: %m");
  ZSTD_DCtx *pack = ZSTD_createDCtx();
  if (pack == NULL) fail("no memory for the boot pack");
  wait_for(STDIN_FILENO, POLLIN, INT_MAX); // waits for the download, whose memory is not available
  int count = open_files(pack, root, available_memory() / 5 * 3);
  struct nfs_reads reads = {.listener = listen_tcp(htonl(INADDR_LOOPBACK), port, 0), .connection = -1};
  if (reads.listener < 0) fail("cannot listen on TCP port %d: %m", port);
  set_destination(dstaddr, "127.0.0.1");
  uint64_t loaded = 0;
  int done = 0, replaced = 0;
  for (; done < count && load_file(pack, &reads, files[done], &loaded); done++) replaced += files[done].fd < 0;
  set_destination(dstaddr, server);
  ZSTD_freeDCtx(pack);
  say("boot.pack: %d files with %.1f MB are in the cache, %d others are the node's own", done - replaced, loaded / 1e6,
      replaced);
  return 0;
}
