// Checks that a departure leaves its user no descriptor of userfaultfd(2). A child of the program, with the same user,
// keeps trying to duplicate the program's next descriptors. With an argument, the child shares them by clone(2).
#define _GNU_SOURCE
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#define FIRST_FREE 3
#define LENT_COUNT 3
#define MAX_SECONDS 100

static _Noreturn void watch(pid_t parent) {
  int process = syscall(SYS_pidfd_open, parent, 0);
  alarm(MAX_SECONDS);
  for (int round = 0; getppid() == parent; round++)
    if (syscall(SYS_pidfd_getfd, process, FIRST_FREE + round % LENT_COUNT, 0) >= 0) _exit(1);
  _exit(0);
}

int main(int count, char **arguments) {
  (void)arguments;
  pid_t parent = getpid();
  prctl(PR_SET_PTRACER, PR_SET_PTRACER_ANY); // in case of Yama
  pid_t child = syscall(SYS_clone, SIGCHLD | (count > 1 ? CLONE_FILES : 0), 0, 0, 0, 0);
  if (child == 0 && count > 1) {
    alarm(MAX_SECONDS);
    pause();
  }
  if (child == 0) watch(parent);
  puts("ready");
  fflush(stdout);
  while (getchar() != EOF) continue;
  int status;
  kill(child, SIGKILL);
  waitpid(child, &status, 0);
  if (WIFEXITED(status)) puts("the child has got a descriptor");
  else puts(prctl(PR_GET_DUMPABLE) == 1 ? "right" : "it is no longer dumpable");
  return 0;
}
