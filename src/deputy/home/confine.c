// In a sealed farm, keeps the other node from getting more than one user's rights. It can make the original execute any
// system call. The checks are made here, on the frozen process, which may have changed since the agent saw it.
#include "confine.h"
#include "../linux.h"

#include <linux/capability.h>
#include <sys/prctl.h>

// pam_systemd gives this one to ordinary sessions.
#define HARMLESS_CAPABILITIES (1ULL << CAP_WAKE_ALARM)

const char *status_field(const Thread *thread, const char *name) {
  const char *found = strstr(read_proc(thread->tid, "status"), name);
  if (found == NULL) fail("its rights cannot be read");
  return found + strlen(name);
}

// Returns the real, effective, saved and file system id, or -1 if they differ.
long only_id(const Thread *thread, const char *name) {
  long ids[4];
  if (sscanf(status_field(thread, name), "%ld %ld %ld %ld", ids, ids + 1, ids + 2, ids + 3) != 4) return -1;
  return ids[0] == ids[1] && ids[0] == ids[2] && ids[0] == ids[3] ? ids[0] : -1;
}

bool read_credentials(Credentials *user) {
  long uid = only_id(threads, "\nUid:"), gid = only_id(threads, "\nGid:");
  const char *at = status_field(threads, "\nGroups:\t");
  *user = (Credentials){.uid = uid, .gid = gid};
  for (char *end; *at >= '0' && *at <= '9'; at = end + 1) {
    if (user->group_count == MAX_GROUPS) return false;
    user->groups[user->group_count++] = strtoul(at, &end, 10);
  }
  return uid >= 0 && gid >= 0;
}

void check_rights(long user) {
  const char *const reason = "it has more rights than its user, and the farm is sealed";
  EACH_THREAD(thread) {
    if (user <= 0 || only_id(thread, "\nUid:") != user || only_id(thread, "\nGid:") <= 0) fail("%s", reason);
    if (strtoull(status_field(thread, "\nCapPrm:"), NULL, 16) & ~HARMLESS_CAPABILITIES) fail("%s", reason);
  }
  // A process that has dropped privileges may still hold secrets and descriptors from before.
  if (INJECT(threads, prctl, PR_GET_DUMPABLE) != DUMPABLE_BY_USER) fail("%s", reason);
}

// The tracer is root, so a set-user-ID program would get its privileges while the other node controls it.
void forbid_new_privileges(void) {
  EACH_THREAD(thread) MUST_INJECT(thread, prctl, PR_SET_NO_NEW_PRIVS, 1);
}
