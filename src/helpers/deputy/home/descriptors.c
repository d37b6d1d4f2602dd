// Describes the open files of processes on the home node. See proc_pid_fd(5) and proc_pid_fdinfo(5).
#include "descriptors.h"
#include "../tracee.h"

// Returns the target of a link in /proc/PID/fd, valid until the next call, or an empty string.
const char *descriptor_name(int descriptor) {
  static char name[PAGE];
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/fd/%d", process_id, descriptor);
  ssize_t size = readlink(path, name, sizeof name - 1);
  name[MAX(size, 0)] = '\0';
  return name;
}

// Returns false if the descriptor is not open. Never waits for a file server.
bool describe_descriptor(pid_t pid, int number, Descriptor *descriptor) {
  char path[64], info[256] = {0};
  snprintf(path, sizeof path, "/proc/%d/fdinfo/%d", pid, number);
  int file = open(path, O_RDONLY | O_CLOEXEC);
  bool is_open = file >= 0 && read(file, info, sizeof info - 1) > 0;
  close_if_open(&file);
  descriptor->is_locked = strstr(info, "\nlock:") != NULL;
  return is_open && sscanf(info, "pos: %ld flags: %lo mnt_id: %*d ino: %lu", &descriptor->position, &descriptor->flags,
                           &descriptor->inode) == 3;
}

// `flags`: how far statx(2) may trust the cache.
bool describe_file(pid_t pid, int number, int flags, Attributes *attributes) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%d/fd/%d", pid, number);
  return read_attributes(AT_FDCWD, path, flags, attributes);
}

// The kernel may have merged or split the mappings of the table of regions, so this reads their present bounds.
bool find_mapped_file(uint64_t address, MappedFile *file) {
  for (char *rest, *line = strtok_r(read_proc(process_id, "maps"), "\n", &rest); line != NULL;
       line = strtok_r(NULL, "\n", &rest)) {
    uint64_t start = strtoull(line, &line, 16), end = strtoull(line + 1, &line, 16), offset;
    if (end <= address) continue;
    if (address < start || sscanf(line, "%*s %lx", &offset) != 1) return false;
    snprintf(file->link, sizeof file->link, "/proc/%d/map_files/%lx-%lx", process_id, start, end);
    file->offset = offset + address - start;
    return true;
  }
  return false;
}
