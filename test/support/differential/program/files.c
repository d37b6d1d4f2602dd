// Steps that use files. A call that is repeated or lost changes a file's position or contents.
#include "steps.h"

#include <sys/stat.h>
#include <sys/uio.h>

#define FILE_BYTES (32 * PAGE)

static int file, pipe_ends[2];

void prepare_files(void) {
  file = open("/tmp", O_TMPFILE | O_RDWR, 0600);
  REQUIRE(file >= 0 && pipe2(pipe_ends, O_NONBLOCK) == 0);
}

static struct iovec buffer(size_t limit) {
  Bytes bytes = writable_bytes();
  return (struct iovec){bytes.start, MIN(bytes.size, limit)};
}

void write_file(void) {
  struct iovec parts[] = {buffer(FILE_BYTES), buffer(PAGE)};
  if (below(2)) digest(write(file, parts->iov_base, parts->iov_len));
  else digest(pwritev(file, parts, COUNT(parts), below(FILE_BYTES)));
}

void read_file(void) {
  struct iovec parts[] = {buffer(FILE_BYTES), buffer(PAGE)};
  if (below(2)) digest(pread(file, parts->iov_base, parts->iov_len, below(FILE_BYTES)));
  else digest(readv(file, parts, COUNT(parts)));
}

void resize_file(void) {
  struct stat status;
  REQUIRE(fstat(file, &status) == 0 && ftruncate(file, below(FILE_BYTES)) == 0);
  digest(status.st_size);
  digest(lseek(file, 0, SEEK_CUR));
  digest(lseek(file, below(FILE_BYTES), SEEK_SET));
}

void digest_file(void) {
  static uint8_t block[FILE_BYTES];
  digest(lseek(file, 0, SEEK_CUR));
  for (ssize_t count, at = 0; (count = pread(file, block, sizeof block, at)) > 0; at += count)
    digest_bytes((Bytes){block, count});
}

void use_pipe(void) {
  uint8_t received[2 * PAGE];
  struct iovec sent = buffer(PAGE);
  REQUIRE(writev(pipe_ends[1], &sent, 1) == (ssize_t)sent.iov_len);
  REQUIRE(read(pipe_ends[0], received, sizeof received) == (ssize_t)sent.iov_len);
  digest_bytes((Bytes){received, sent.iov_len});
}
