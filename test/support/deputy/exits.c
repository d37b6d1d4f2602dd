// Ends threads and the process after lines of input. `exits join` joins half of its threads for each line. With
// `thread` or `process`, that exits while it holds a robust mutex in shared memory.
#include <assert.h>
#include <errno.h>
#include <pthread.h>
#include <semaphore.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

enum { HALF = 8, LARGE = 1 << 27 };
static sem_t may_go[2], has_locked;
static pthread_mutex_t *mutex;

// A large mapping is a trip, which makes the original drop its pages while other threads exit.
static void *map_memory(void *start) {
  assert(sem_wait(start) == 0);
  for (int round = 0; round < 20; round++)
    assert(munmap(mmap(NULL, LARGE, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0), LARGE) == 0);
  return start;
}

static void join_threads(void) {
  pthread_t threads[2 * HALF];
  for (int index = 0; index < 2 * HALF; index++) pthread_create(threads + index, NULL, map_memory, may_go + index % 2);
  dprintf(STDOUT_FILENO, "ready\n");
  for (int half = 0; half < 2; half++) {
    getchar();
    assert(clock() > 0); // keeps the tracer for the next stay
    for (int count = 0; count < HALF; count++) sem_post(may_go + half);
    for (int index = half; index < 2 * HALF; index += 2) {
      void *result;
      assert(pthread_join(threads[index], &result) == 0 && result == may_go + half);
    }
    dprintf(STDOUT_FILENO, "joined\n");
  }
  getchar();
}

static void *hold_mutex(void *keeps_running) {
  getchar();
  assert(pthread_mutex_lock(mutex) == 0);
  sem_post(&has_locked);
  if (keeps_running) pause();
  return NULL;
}

// The child tries the mutex once the parent has ended.
static void abandon_mutex(int ends_process) {
  pthread_mutexattr_t attributes;
  pthread_mutexattr_init(&attributes);
  pthread_mutexattr_setpshared(&attributes, PTHREAD_PROCESS_SHARED);
  pthread_mutexattr_setrobust(&attributes, PTHREAD_MUTEX_ROBUST);
  pthread_mutex_init(mutex, &attributes);
  int lifeline[2];
  assert(pipe(lifeline) == 0);
  if (fork() == 0) {
    close(lifeline[1]);
    assert(read(lifeline[0], &(char){0}, 1) == 0);
    assert(pthread_mutex_trylock(mutex) == EOWNERDEAD);
    return;
  }
  pthread_t holder;
  pthread_create(&holder, NULL, hold_mutex, ends_process ? &holder : NULL);
  dprintf(STDOUT_FILENO, "ready\n");
  assert(ends_process ? sem_wait(&has_locked) == 0 : pthread_join(holder, NULL) == 0);
  _exit(0);
}

int main(int count, char **arguments) {
  assert(count == 2);
  mutex = mmap(NULL, sizeof *mutex, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
  for (int index = 0; index < 2; index++) sem_init(may_go + index, 0, 0);
  sem_init(&has_locked, 0, 0);
  if (strcmp(arguments[1], "join") == 0) join_threads();
  else abandon_mutex(strcmp(arguments[1], "process") == 0);
  puts("right");
}
