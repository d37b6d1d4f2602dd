// Steps with threads. A thread is parked until it gets a task, which runs beside the main thread's later steps.
#include "steps.h"

#include <pthread.h>
#include <semaphore.h>

typedef struct {
  pthread_t thread;
  sem_t started, finished;
  bool exists, is_busy, makes_calls;
  size_t passes; // zero ends the thread
  uint64_t words[2000];
} Worker;

static Worker workers[3];
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static uint64_t shared_sum;

static void take(sem_t *semaphore) { REQUIRE(TEMP_FAILURE_RETRY(sem_wait(semaphore)) == 0); }

static void pass_through_kernel(Worker *worker, const int pipe_ends[2]) {
  void *page = mmap(NULL, PAGE, READ_WRITE, ANONYMOUS, -1, 0);
  REQUIRE(write(pipe_ends[1], worker->words, PAGE) == PAGE && read(pipe_ends[0], page, PAGE) == PAGE);
  memcpy(worker->words + 1, page, PAGE);
  REQUIRE(munmap(page, PAGE) == 0);
}

static void *work(void *argument) {
  static __thread volatile uint64_t state;
  Worker *worker = argument;
  int pipe_ends[2];
  REQUIRE(pipe(pipe_ends) == 0);
  sem_post(&worker->finished);
  for (take(&worker->started); worker->passes > 0; take(&worker->started)) {
    for (size_t pass = 0; pass < worker->passes; pass++) {
      for (size_t at = 0; at < COUNT(worker->words); at++) state = worker->words[at] = mixed(worker->words[at] + state);
      pthread_mutex_lock(&mutex);
      shared_sum += state;
      pthread_mutex_unlock(&mutex);
      if (worker->makes_calls && pass == worker->passes / 2) pass_through_kernel(worker, pipe_ends);
    }
    sem_post(&worker->finished);
  }
  REQUIRE(close(pipe_ends[0]) == 0 && close(pipe_ends[1]) == 0);
  return NULL;
}

static void finish(Worker *worker) {
  if (!worker->is_busy) return;
  take(&worker->finished);
  worker->is_busy = false;
  digest_bytes((Bytes){(uint8_t *)worker->words, sizeof worker->words});
}

static void end(Worker *worker) {
  finish(worker);
  worker->passes = 0;
  sem_post(&worker->started);
  REQUIRE(pthread_join(worker->thread, NULL) == 0);
  worker->exists = false;
}

void toggle_thread(void) {
  Worker *worker = workers + below(COUNT(workers));
  if (worker->exists) return end(worker);
  sigset_t all, before;
  sigfillset(&all);
  sigdelset(&all, SIGINT);
  sem_init(&worker->started, 0, 0);
  sem_init(&worker->finished, 0, 0);
  pthread_sigmask(SIG_SETMASK, &all, &before);
  REQUIRE(pthread_create(&worker->thread, NULL, work, worker) == 0);
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  take(&worker->finished);
  worker->exists = true;
}

void start_task(void) {
  Worker *worker = workers + below(COUNT(workers));
  if (!worker->exists) return;
  finish(worker);
  worker->passes = 1 + below(200);
  worker->makes_calls = below(2);
  worker->is_busy = true;
  sem_post(&worker->started);
}

void finish_task(void) { finish(workers + below(COUNT(workers))); }

void finish_tasks(void) {
  for (Worker *worker = workers; worker < workers + COUNT(workers); worker++) finish(worker);
}

void end_threads(void) {
  for (Worker *worker = workers; worker < workers + COUNT(workers); worker++)
    if (worker->exists) end(worker);
  digest(shared_sum);
}
