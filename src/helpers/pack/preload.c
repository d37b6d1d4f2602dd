// farm-pack preload: loads the files of a boot pack into the page cache of the NFS root, before anything else uses it.
// For a moment the mount's connection goes to this program instead of the server (dstaddr in net/sunrpc/sysfs.c).
// src/image/boot/boot-pack.ts describes the format.
#include "pack.h"
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <unistd.h>
#include <zstd.h>

#define SWITCH_TIMEOUT_S 10
#define RANGE_BYTES (1u << 20)
// src/image/boot/boot-pack.ts has the same limit.
#define MAX_FILES 16384

static struct packed_file files[MAX_FILES];

// Decompresses stdin, for fopencookie(3). A pack that was cut short just ends.
static ssize_t decompress(void *context, char *bytes, size_t room) {
  static uint8_t compressed[128 << 10];
  static ZSTD_inBuffer input = {compressed, 0, 0};
  ZSTD_outBuffer output = {bytes, room, 0};
  for (;;) {
    size_t result = ZSTD_decompressStream(context, &output, &input);
    if (ZSTD_isError(result)) fail("the boot pack is damaged: %s", ZSTD_getErrorName(result));
    if (output.pos > 0) return output.pos;
    if (input.pos < input.size) continue;
    ssize_t got = read(STDIN_FILENO, compressed, sizeof compressed);
    if (got <= 0) return got;
    input = (ZSTD_inBuffer){compressed, got, 0};
  }
}

// The file is the image's own if it has its number, size and times. An overlay has another number, and a change by
// the node sets the ctime. The kernel validates its cache by the same attributes.
static struct packed_file open_unchanged(int root, const char *path, uint64_t id, uint64_t size, struct timespec time) {
  struct stat found = {0};
  bool is_same = fstatat(root, path, &found, AT_SYMLINK_NOFOLLOW) == 0 && S_ISREG(found.st_mode) &&
                 found.st_ino == id && (uint64_t)found.st_size == size &&
                 memcmp(&found.st_mtim, &time, sizeof time) == 0 && memcmp(&found.st_ctim, &time, sizeof time) == 0;
  return (struct packed_file){size, is_same ? openat(root, path, O_RDONLY | O_NOFOLLOW) : -1, found};
}

// Opens the files of the index, as far as they fit into `room` bytes. Returns their number.
static int open_files(FILE *pack, const char *root_path, uint64_t room) {
  int root = open(root_path, O_PATH | O_DIRECTORY), count = 0;
  if (root < 0) fail("cannot open %s: %m", root_path);
  char line[PATH_MAX + 128];
  uint64_t total = 0;
  while (fgets(line, sizeof line, pack) != NULL) {
    if (line[0] == '\n') return count;
    uint64_t id, size;
    struct timespec time;
    int path_at;
    if (count == MAX_FILES ||
        sscanf(line, "%" SCNu64 " %" SCNu64 " %ld %ld %n", &id, &size, &time.tv_sec, &time.tv_nsec, &path_at) != 4)
      break;
    line[strcspn(line, "\n")] = '\0';
    total += size;
    if (total <= room) files[count++] = open_unchanged(root, line + path_at, id, size, time);
  }
  fail("the boot pack has no index");
}

// Adds the bytes that it loads to `loaded`. Returns false at the end of the pack, or if the kernel stops reading.
static bool load_file(FILE *pack, struct nfs_reads *reads, struct packed_file file, uint64_t *loaded) {
  static uint8_t range[RANGE_BYTES];
  for (uint64_t offset = 0; offset < file.size; offset += RANGE_BYTES) {
    size_t length = MIN(RANGE_BYTES, file.size - offset);
    if (fread(range, 1, length, pack) != length) return false;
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
  FILE *pack = fopencookie(ZSTD_createDCtx(), "r", (cookie_io_functions_t){.read = decompress});
  if (pack == NULL || setvbuf(pack, NULL, _IOFBF, 128 << 10) != 0) fail("no memory for the boot pack");
  ungetc(getc(pack), pack); // waits for the download, whose memory is not available
  int count = open_files(pack, root, available_memory() / 5 * 3);
  struct nfs_reads reads = {.listener = listen_tcp(htonl(INADDR_LOOPBACK), port), .connection = -1};
  set_destination(dstaddr, "127.0.0.1");
  uint64_t loaded = 0;
  int done = 0, replaced = 0;
  for (; done < count && load_file(pack, &reads, files[done], &loaded); done++) replaced += files[done].fd < 0;
  set_destination(dstaddr, server);
  say("boot.pack: %d files with %.1f MB are in the cache, %d others are the node's own", done - replaced, loaded / 1e6,
      replaced);
  return 0;
}
