// `threads SCENE` prints "ready", waits for a line, plays the scene, and prints "right" when its input ends.
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <linux/futex.h>
#include <pthread.h>
#include <semaphore.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <string.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define PAGE 4096L
#define SIGNALS 40

static sem_t started;
static int output;
static struct iovec parts[2];
static pthread_t main_thread;
static atomic_int by_main, by_others;
static char block[PAGE];

static bool say(const char *text) { return write(STDOUT_FILENO, text, strlen(text)) > 0; }

static bool wait_for_line(void) { return TEMP_FAILURE_RETRY(read(STDIN_FILENO, block, 1)) == 1; }

// Needs no trip.
static void nap(long ms) { syscall(SYS_futex, &(int){0}, FUTEX_WAIT_PRIVATE, 0, &(struct timespec){0, ms * 1000000}); }

static void *write_when_started(void *unused) {
  for (;;)
    if (sem_wait(&started) == 0 && writev(output, parts, 2) < 0) return unused;
}

// A blocked writev reads ahead up to the end of the heap, which the main thread has lowered meanwhile.
static bool shrink_heap_during_call(void) {
  int data[2], wake[2];
  if (pipe(data) != 0 || pipe(wake) != 0) return false;
  if (fork() == 0) {
    close(data[1]);
    close(wake[1]);
    if (read(wake[0], block, 1) == 1) usleep(300000);
    while (read(data[0], block, PAGE) > 0) continue;
    _exit(0);
  }
  output = data[1];
  char *heap = (char *)(((long)sbrk(0) + PAGE - 1) & -PAGE), *end = heap + 64 * PAGE;
  if (brk(end) != 0) return false;
  memset(heap, 1, end - heap);
  fcntl(output, F_SETFL, O_NONBLOCK);
  while (write(output, block, PAGE) > 0) continue;
  fcntl(output, F_SETFL, 0);
  parts[0] = (struct iovec){end - PAGE, PAGE};
  parts[1] = (struct iovec){end - 10 * PAGE, 9 * PAGE};
  if (!say("ready\n") || !wait_for_line() || write(wake[1], ".", 1) != 1 || sem_post(&started) != 0) return false;
  nap(100);
  if (brk(end) != 0 || brk(end + 64 * PAGE) != 0 || brk(end) != 0) return false;
  nap(500);
  return brk(end + 64 * PAGE) == 0;
}

static void count_signal(int number) {
  (void)number;
  if (pthread_equal(pthread_self(), main_thread)) by_main++;
  else by_others++;
}

// It reads its CPU clock, and after a second line keeps making calls while a child sends it SIGINT.
static bool interrupt_calls(void) {
  pid_t program = getpid();
  main_thread = pthread_self();
  // Linux would choose the other thread while the handler blocks its signal.
  sigaction(SIGINT, &(struct sigaction){.sa_handler = count_signal, .sa_flags = SA_NODEFER}, NULL);
  if (!say("ready\n") || !wait_for_line() || clock() < 0 || !wait_for_line()) return false;
  pid_t child = fork();
  while (child == 0 && kill(program, SIGINT) == 0) usleep(5000);
  if (child == 0) _exit(0);
  while (by_main + by_others < SIGNALS) getppid();
  return kill(child, SIGKILL) == 0 && by_others == 0;
}

int main(int count, char **arguments) {
  pthread_t other;
  if (count != 2 || sem_init(&started, 0, 0) != 0 || pthread_create(&other, NULL, write_when_started, NULL) != 0)
    return 2;
  bool is_right = strcmp(arguments[1], "heap") == 0 ? shrink_heap_during_call() : interrupt_calls();
  while (wait_for_line()) continue;
  return !say(is_right ? "right\n" : "wrong\n");
}
