// Compares the frozen original with every other task of this node. See kcmp(2).
#include "sharers.h"

#include <dirent.h>
#include <linux/kcmp.h>

// /proc/PID/task has two links, and one for each thread.
#define LINKS_OF_ONE_THREAD 3
// A node that starts tasks faster than they are compared is tried again later.
#define MAX_ROUNDS 1000

static bool is_sharer(pid_t tid) {
  return find_thread(tid) == NULL && (syscall(SYS_kcmp, process_id, tid, KCMP_VM, 0, 0) == 0 ||
                                      syscall(SYS_kcmp, process_id, tid, KCMP_FILES, 0, 0) == 0);
}

static bool has_sharing_thread(pid_t pid) {
  char path[32];
  struct stat tasks;
  snprintf(path, sizeof path, "/proc/%d/task", pid);
  if (stat(path, &tasks) != 0 || tasks.st_nlink <= LINKS_OF_ONE_THREAD) return is_sharer(pid);
  DIR *directory = opendir(path);
  if (directory == NULL) return false; // it has ended
  bool is_found = false;
  for (struct dirent *entry; !is_found && (entry = readdir(directory)) != NULL;)
    is_found = entry->d_name[0] != '.' && is_sharer(atoi(entry->d_name));
  closedir(directory);
  return is_found;
}

static bool has_listed_sharer(void) {
  DIR *directory = opendir("/proc");
  if (directory == NULL) check(-1, "/proc");
  bool is_found = false;
  for (struct dirent *entry; !is_found && (entry = readdir(directory)) != NULL;) {
    pid_t pid = atoi(entry->d_name);
    is_found = pid > 0 && has_sharing_thread(pid);
  }
  closedir(directory);
  return is_found;
}

// Returns the id of the newest task: proc_loadavg(5).
static pid_t newest_tid(void) {
  pid_t tid;
  FILE *file = fopen("/proc/loadavg", "re");
  if (file == NULL) check(-1, "/proc/loadavg");
  bool is_read = fscanf(file, "%*s %*s %*s %*s %d", &tid) == 1;
  fclose(file);
  if (!is_read) fail("/proc/loadavg cannot be parsed");
  return tid;
}

// A sharer may start another and end before its turn, so the tasks that are created meanwhile are compared too.
bool has_sharer(void) {
  pid_t compared = newest_tid();
  if (has_listed_sharer()) return true;
  for (int round = 0; round < MAX_ROUNDS; round++) {
    pid_t newest = newest_tid();
    if (newest == compared) return false;
    if (newest < compared && has_listed_sharer()) return true; // the ids have wrapped around
    for (pid_t tid = compared + 1; tid <= newest; tid++)
      if (is_sharer(tid)) return true;
    compared = newest;
  }
  fail("its node keeps starting processes");
}
