// Steps in which others act on the program: a child that serves its requests, and the test, which presses Ctrl-C.
#include "steps.h"

#include <pthread.h>
#include <semaphore.h>
#include <sys/resource.h>
#include <sys/socket.h>

// The test's end of this socket is in random-program.ts.
#define TEST_SOCKET 3
#define BLOCK_BYTES (1UL << 20)

typedef struct {
  enum { WRITE_FILE, SEND_SIGNAL, SET_LIMIT } action;
  uint64_t value;
} Request;

static int helper;
static sem_t interrupted;
static pthread_t handling_thread;

static _Noreturn void serve(int socket, pid_t program) {
  for (Request request; read(socket, &request, sizeof request) == sizeof request;) {
    if (request.action == WRITE_FILE) write_shared_file(request.value);
    if (request.action == SEND_SIGNAL) sigqueue(program, SIGRTMIN, (union sigval){.sival_int = request.value});
    if (request.action == SET_LIMIT) prlimit(program, RLIMIT_AS, &(struct rlimit){request.value, RLIM_INFINITY}, NULL);
    if (write(socket, ".", 1) != 1) break;
  }
  _exit(0);
}

static void note_interrupt(int signal) {
  (void)signal;
  handling_thread = pthread_self();
  sem_post(&interrupted);
}

void prepare_outside(void) {
  int sockets[2];
  pid_t program = getpid(), child;
  REQUIRE(socketpair(AF_UNIX, SOCK_SEQPACKET, 0, sockets) == 0 && (child = fork()) >= 0);
  helper = sockets[child == 0];
  REQUIRE(close(sockets[child != 0]) == 0);
  if (child == 0) serve(helper, program);
  REQUIRE(sem_init(&interrupted, 0, 0) == 0 && signal(SIGINT, note_interrupt) != SIG_ERR);
}

static void ask(Request request) {
  REQUIRE(write(helper, &request, sizeof request) == sizeof request && read(helper, &(char){0}, 1) == 1);
}

void write_from_outside(void) {
  read_shared_file();
  ask((Request){WRITE_FILE, below(UINT32_MAX)});
  read_shared_file();
}

void signal_from_outside(void) {
  ask((Request){SEND_SIGNAL, below(1000)});
  digest_queued_signals();
}

static void *map_block(void) { return mmap(NULL, BLOCK_BYTES, READ_WRITE, ANONYMOUS, -1, 0); }

// The limit meets a program that keeps allocating and freeing a block.
void limit_from_outside(void) {
  finish_tasks();
  stop_ticks();
  for (int count = 0; count < 2; count++) REQUIRE(munmap(map_block(), BLOCK_BYTES) == 0);
  ask((Request){SET_LIMIT, BLOCK_BYTES});
  REQUIRE(map_block() == MAP_FAILED && errno == ENOMEM);
  ask((Request){SET_LIMIT, RLIM_INFINITY});
}

// Fills `memory` and waits. No thread blocks SIGINT, but Linux gives it to the main one, and Python relies on that.
void work_until_interrupt(Bytes memory) {
  stop_ticks();
  REQUIRE(write(TEST_SOCKET, &memory.size, sizeof memory.size) == sizeof memory.size);
  for (size_t at = 0; at < memory.size; at += PAGE) memory.start[at] = 1;
  REQUIRE(TEMP_FAILURE_RETRY(sem_wait(&interrupted)) == 0);
  bool must_be_main;
  REQUIRE(write(TEST_SOCKET, "!", 1) == 1 && read(TEST_SOCKET, &must_be_main, 1) == 1);
  REQUIRE(!must_be_main || pthread_equal(handling_thread, pthread_self()));
}

void await_interrupt(void) { work_until_interrupt((Bytes){0}); }
