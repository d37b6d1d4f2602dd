// The first process of the test's container. It forbids the system calls that a default seccomp profile of a container
// engine forbids without CAP_SYS_ADMIN, and runs its arguments. Like the program of a container, it reaps no orphans.
#define _GNU_SOURCE
#include <err.h>
#include <errno.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <sched.h>
#include <stddef.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define LOAD(field) BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, field))
#define FAIL(error) BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (error))
#define REFUSE(call, error) BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_##call, 0, 1), FAIL(error)
#define NAMESPACES (CLONE_NEWNS | CLONE_NEWUTS | CLONE_NEWIPC | CLONE_NEWUSER | CLONE_NEWPID | CLONE_NEWNET)

static struct sock_filter rules[] = {
    LOAD(nr),
    REFUSE(unshare, EPERM),
    REFUSE(setns, EPERM),
    REFUSE(mount, EPERM),
    REFUSE(umount2, EPERM),
    REFUSE(fsopen, EPERM),
    REFUSE(open_tree, EPERM),
    REFUSE(pivot_root, EPERM),
    REFUSE(bpf, EPERM),
    REFUSE(keyctl, EPERM),
    REFUSE(kcmp, EPERM),
    REFUSE(pidfd_getfd, EPERM),
    REFUSE(userfaultfd, EPERM),
    REFUSE(perf_event_open, EPERM),
    REFUSE(io_uring_setup, EPERM),
    REFUSE(open_by_handle_at, EPERM),
    // A filter cannot read its flags. The C library then uses clone.
    REFUSE(clone3, ENOSYS),
    BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, SYS_clone, 0, 3),
    LOAD(args[0]),
    BPF_JUMP(BPF_JMP | BPF_JSET | BPF_K, NAMESPACES, 0, 1),
    FAIL(EPERM),
    BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
};

int main(int argc, char **argv) {
  if (argc < 2) errx(2, "usage: confine PROGRAM [ARGUMENT...]");
  struct sock_fprog filter = {.len = sizeof rules / sizeof *rules, .filter = rules};
  if (syscall(SYS_seccomp, SECCOMP_SET_MODE_FILTER, 0, &filter) != 0) err(2, "seccomp");
  pid_t child = fork();
  if (child < 0) err(2, "fork");
  if (child == 0) {
    execvp(argv[1], argv + 1);
    err(2, "%s", argv[1]);
  }
  int status;
  if (waitpid(child, &status, 0) < 0) err(2, "waitpid");
  return WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
}
