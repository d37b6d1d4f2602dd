#pragma once
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/stat.h>

struct nfs_reads {
  int listener;
  int connection;
};

struct packed_file {
  uint64_t size;
  // The part of the file that the pack leaves out.
  uint64_t gap_offset, gap_bytes;
  // -1 if the node has another file at this path.
  int fd;
  struct stat found;
};

bool load_range(struct nfs_reads *reads, const struct packed_file *file, uint64_t offset, const uint8_t *data,
                size_t length);
