// The floor of bench:home: an NFSv3 server (RFC 1813) that does the least for its loads, with one sync for each change.
// It has a thread for each connection, and keeps every object open. A handle is an inode number.
//
// Usage: floor DIRECTORY ADDRESS PORT
// It checks neither permissions nor its input, so run it only in a network namespace of its own.
#define _GNU_SOURCE
#include <arpa/inet.h>
#include <err.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

enum { GETATTR = 1, SETATTR, LOOKUP, ACCESS, READ = 6, WRITE, CREATE, MKDIR, SYMLINK, REMOVE = 12, RMDIR, RENAME };
enum { LINK = 15, READDIRPLUS = 17, FSSTAT, FSINFO, COMMIT = 21 };
enum { MOUNT_PROGRAM = 100005, NFS3ERR_STALE = 70, NFS3ERR_NOTSUPP = 10004, EXCLUSIVE = 2 };
enum { TRANSFER_BYTES = 1 << 20, RECORD_BYTES = 2 << 20, MAX_INODES = 1 << 22, NAME_BYTES = 256 };

struct call {
  uint32_t *in, *out, uid;
};

/// The descriptor of each inode that a client knows, or 0.
static _Atomic int descriptors[MAX_INODES];
static int root;

static uint32_t word(struct call *c) { return ntohl(*c->in++); }
static uint64_t hyper(struct call *c) {
  uint64_t high = word(c);
  return high << 32 | word(c);
}
static char *text(struct call *c, char to[NAME_BYTES]) {
  uint32_t length = word(c);
  snprintf(to, NAME_BYTES, "%.*s", (int)length, (char *)c->in);
  c->in += (length + 3) / 4;
  return to;
}
static int object(struct call *c) {
  word(c);
  return descriptors[word(c) % MAX_INODES];
}

static void put(struct call *c, uint32_t value) { *c->out++ = htonl(value); }
static void put_hyper(struct call *c, uint64_t value) {
  put(c, value >> 32);
  put(c, value);
}
static struct stat stat_of(int fd) {
  struct stat s;
  if (fstat(fd, &s) != 0) err(1, "fstat");
  return s;
}
static void put_attributes(struct call *c, struct stat s) {
  put(c, S_ISDIR(s.st_mode) ? 2 : S_ISLNK(s.st_mode) ? 5 : 1);
  for (int i = 0; i < 4; i++) put(c, (uint32_t[]){s.st_mode & 07777, s.st_nlink, s.st_uid, s.st_gid}[i]);
  for (int i = 0; i < 5; i++) put_hyper(c, (uint64_t[]){s.st_size, s.st_blocks * 512, 0, 1, s.st_ino}[i]);
  struct timespec times[] = {s.st_atim, s.st_mtim, s.st_ctim};
  for (int i = 0; i < 3; i++) put_hyper(c, (uint64_t)times[i].tv_sec << 32 | times[i].tv_nsec);
}
static void put_post(struct call *c, int fd) {
  put(c, 1);
  put_attributes(c, stat_of(fd));
}
static void put_wcc(struct call *c, int fd) {
  put(c, 0);
  put_post(c, fd);
}
/// Writes an object's handle and attributes.
static void put_object(struct call *c, struct stat s) {
  put(c, 4);
  put(c, s.st_ino);
  put(c, 1);
  put_attributes(c, s);
}

static struct stat remember(int fd) {
  struct stat s = stat_of(fd);
  if (s.st_ino >= MAX_INODES) errx(1, "the file system has too many inodes");
  descriptors[s.st_ino] = fd;
  return s;
}

/// Call before a name is removed. Returns the descriptor to close afterwards, or 0.
static int forget(int directory, const char *name) {
  struct stat s;
  if (fstatat(directory, name, &s, AT_SYMLINK_NOFOLLOW) != 0 || (s.st_nlink > 1 && !S_ISDIR(s.st_mode))) return 0;
  int fd = descriptors[s.st_ino];
  descriptors[s.st_ino] = 0;
  return fd;
}

/// Applies a sattr3, whose owner the loads never set.
static int set_attributes(struct call *c, int fd) {
  if (word(c) && fchmod(fd, word(c)) != 0) return -1;
  c->in += 2;
  if (word(c) && ftruncate(fd, hyper(c)) != 0) return -1;
  struct timespec times[2];
  for (int i = 0; i < 2; i++) {
    uint32_t how = word(c);
    uint64_t given = how == 2 ? hyper(c) : how == 1 ? UTIME_NOW : UTIME_OMIT;
    times[i] = (struct timespec){given >> 32, (uint32_t)given};
  }
  return times[0].tv_nsec == UTIME_OMIT && times[1].tv_nsec == UTIME_OMIT ? 0 : futimens(fd, times);
}

static int lookup(struct call *c, int directory) {
  char name[NAME_BYTES];
  struct stat s;
  if (fstatat(directory, text(c, name), &s, AT_SYMLINK_NOFOLLOW) != 0) return -1;
  if (descriptors[s.st_ino % MAX_INODES] == 0) {
    int fd = openat(directory, name, O_NOFOLLOW | (S_ISREG(s.st_mode) ? O_RDWR : S_ISDIR(s.st_mode) ? 0 : O_PATH));
    if (fd < 0) return -1;
    remember(fd);
  }
  put_object(c, s);
  put_post(c, directory);
  return 0;
}

static int read_file(struct call *c, int fd) {
  uint64_t offset = hyper(c);
  uint32_t wanted = word(c);
  put_post(c, fd);
  ssize_t count = pread(fd, c->out + 3, wanted, offset);
  if (count < 0) return -1;
  for (int i = 0; i < 3; i++) put(c, i == 1 ? count < wanted : count);
  c->out += (count + 3) / 4;
  return 0;
}

static int write_file(struct call *c, int fd) {
  uint64_t offset = hyper(c);
  uint32_t count = word(c), stability = word(c);
  if (pwrite(fd, c->in + 1, count, offset) != count || (stability != 0 && fsync(fd) != 0)) return -1;
  put_wcc(c, fd);
  put(c, count);
  put(c, stability);
  put_hyper(c, 0);
  return 0;
}

static int create(struct call *c, int directory, int procedure) {
  char name[NAME_BYTES];
  text(c, name);
  int is_exclusive = procedure == CREATE && word(c) == EXCLUSIVE;
  if (procedure == MKDIR && mkdirat(directory, name, 0755) != 0) return -1;
  if (procedure == SYMLINK && symlinkat("target", directory, name) != 0) return -1;
  int flags = procedure == CREATE ? O_RDWR | O_CREAT | (is_exclusive ? O_EXCL : 0) : procedure == MKDIR ? 0 : O_PATH;
  int fd = openat(directory, name, flags | O_NOFOLLOW, 0644);
  if (fd < 0 || fchownat(fd, "", c->uid, c->uid, AT_EMPTY_PATH) != 0) return -1;
  if (is_exclusive && futimens(fd, (struct timespec[]){{word(c) >> 1, 0}, {word(c) >> 1, 0}}) != 0) return -1;
  if (fsync(procedure == SYMLINK ? directory : fd) != 0) return -1;
  put(c, 1);
  put_object(c, remember(fd));
  put_wcc(c, directory);
  return 0;
}

static int remove_or_rename(struct call *c, int from, int procedure) {
  char name[NAME_BYTES], new_name[NAME_BYTES];
  text(c, name);
  int to = procedure == RENAME ? object(c) : from;
  int removed = forget(to, procedure == RENAME ? text(c, new_name) : name);
  if (procedure == RENAME ? renameat(from, name, to, new_name)
                          : unlinkat(from, name, procedure == RMDIR ? AT_REMOVEDIR : 0))
    return -1;
  if ((removed != 0 && close(removed) != 0) || fsync(to) != 0) return -1;
  if (procedure == RENAME) put_wcc(c, from);
  put_wcc(c, to);
  return 0;
}

static int add_link(struct call *c, int fd) {
  char name[NAME_BYTES];
  int directory = object(c);
  if (linkat(fd, "", directory, text(c, name), AT_EMPTY_PATH) != 0 || fsync(directory) != 0) return -1;
  put_post(c, fd);
  put_wcc(c, directory);
  return 0;
}

/// Returns -1 with errno, whose common values are those of nfsstat3.
static int run(struct call *c, int procedure) {
  int fd = object(c);
  if (fd == 0) return errno = NFS3ERR_STALE, -1;
  switch (procedure) {
  case GETATTR:
    return put_attributes(c, stat_of(fd)), 0;
  case SETATTR:
  case COMMIT:
    if ((procedure == SETATTR && set_attributes(c, fd) != 0) || fsync(fd) != 0) return -1;
    put_wcc(c, fd);
    if (procedure == COMMIT) put_hyper(c, 0);
    return 0;
  case LOOKUP:
    return lookup(c, fd);
  case READ:
    return read_file(c, fd);
  case WRITE:
    return write_file(c, fd);
  case CREATE:
  case MKDIR:
  case SYMLINK:
    return create(c, fd, procedure);
  case REMOVE:
  case RMDIR:
  case RENAME:
    return remove_or_rename(c, fd, procedure);
  case LINK:
    return add_link(c, fd);
  // The loads read only the status of these replies, and the transfer sizes of FSINFO.
  case ACCESS:
  case READDIRPLUS:
  case FSSTAT:
  case FSINFO:
    put_post(c, fd);
    for (int i = 0; i < 13; i++) put(c, TRANSFER_BYTES);
    return 0;
  default:
    return errno = NFS3ERR_NOTSUPP, -1;
  }
}

/// Answers calls that come in one fragment each, with AUTH_SYS on a machine whose name has five to eight bytes.
static void *serve(void *connection) {
  FILE *stream = connection;
  uint32_t mark, *in = malloc(RECORD_BYTES), *out = calloc(1, RECORD_BYTES);
  if (in == NULL || out == NULL) err(1, "malloc");
  while (fread(&mark, 4, 1, stream) == 1 && fread(in, ntohl(mark) % RECORD_BYTES, 1, stream) == 1) {
    struct call c = {.in = in + 10 + ntohl(in[7]) / 4, .out = out + 8, .uid = ntohl(in[12])};
    if (ntohl(in[3]) == MOUNT_PROGRAM) put_object(&c, remember(root));
    out[7] = htonl(ntohl(in[3]) == MOUNT_PROGRAM || run(&c, ntohl(in[5])) == 0 ? 0 : errno);
    size_t bytes = (c.out - out) * 4;
    out[0] = htonl(0x80000000 | (bytes - 4));
    out[1] = in[0];
    out[2] = htonl(1);
    if (send(fileno(stream), out, bytes, MSG_NOSIGNAL) < 0) break;
  }
  fclose(stream);
  free(in);
  free(out);
  return NULL;
}

int main(int count, char **words) {
  if (count != 4) errx(2, "usage: floor DIRECTORY ADDRESS PORT");
  struct rlimit files;
  if (getrlimit(RLIMIT_NOFILE, &files) != 0) err(1, "getrlimit");
  files.rlim_cur = files.rlim_max;
  if (setrlimit(RLIMIT_NOFILE, &files) != 0) err(1, "setrlimit");
  if ((root = open(words[1], O_RDONLY)) < 0) err(1, "%s", words[1]);
  struct sockaddr_in address = {AF_INET, htons(atoi(words[3])), {inet_addr(words[2])}, {0}};
  int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
  if (listener < 0 || setsockopt(listener, SOL_SOCKET, SO_REUSEADDR, &yes, sizeof yes) != 0 ||
      setsockopt(listener, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes) != 0 ||
      bind(listener, &address, sizeof address) != 0 || listen(listener, 64) != 0)
    err(1, "%s:%s", words[2], words[3]);
  puts("listening");
  fflush(stdout);
  for (;;) {
    pthread_t thread;
    FILE *stream = fdopen(accept(listener, NULL, NULL), "r");
    if (stream == NULL || pthread_create(&thread, NULL, serve, stream) != 0) err(1, "accept");
    pthread_detach(thread);
  }
}
