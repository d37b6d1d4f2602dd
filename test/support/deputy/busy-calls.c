// Checks calls that the copy makes without a trip, in loops so tight that a move mostly begins inside one. Runs until
// its input ends.
#include <assert.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <time.h>
#include <unistd.h>

static sem_t turns[2];
static _Atomic int is_over;

static void *read_clock(void *unused) {
  for (struct timespec last = {0}, now; !is_over; last = now) {
    assert(clock_gettime(CLOCK_REALTIME, &now) == 0);
    assert(now.tv_sec > last.tv_sec || (now.tv_sec == last.tv_sec && now.tv_nsec >= last.tv_nsec));
  }
  return unused;
}

static void *read_pid(void *unused) {
  for (pid_t first = getpid(); !is_over;) assert(getpid() == first);
  return unused;
}

// A lost wake-up would keep both threads from ending.
static void *take_turns(void *own) {
  for (int is_last = 0; !is_last;) {
    assert(sem_wait(own) == 0);
    is_last = is_over;
    sem_post(own == turns ? turns + 1 : turns);
  }
  return NULL;
}

int main(void) {
  void *(*loops[])(void *) = {take_turns, take_turns, read_clock, read_pid, read_pid, read_pid};
  enum { COUNT = sizeof loops / sizeof loops[0] };
  pthread_t threads[COUNT];
  for (int index = 0; index < 2; index++) sem_init(turns + index, 0, index);
  for (int index = 0; index < COUNT; index++) pthread_create(threads + index, NULL, loops[index], turns + index % 2);
  dprintf(STDOUT_FILENO, "ready\n");
  getchar();
  is_over = 1;
  for (int index = 0; index < COUNT; index++) pthread_join(threads[index], NULL);
  puts("right");
}
