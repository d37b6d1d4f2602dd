#pragma once
#include "memory.h"

// The original keeps carried buffers at the addresses that the copy needs for its gadget.
#define SCRATCH_START GADGET_PAGE
#define SCRATCH_END GADGET_END

typedef enum {
  BUFFER_NONE,
  BUFFER_PATH,   // the kernel reads it up to its NUL
  BUFFER_IN,     // the kernel reads it
  BUFFER_OUT,    // the kernel fills it if the call succeeds
  BUFFER_RESULT, // the kernel fills as many bytes as the call returns
} BufferUse;

typedef struct {
  BufferUse use;
  int position; // of the argument that points to it
  uint64_t size;
} CallBuffer;

typedef struct {
  CallBuffer each[MAX_CALL_BUFFERS];
} CallBuffers;

CallBuffers buffers_of(const Registers *call);
void send_bytes(uint64_t from, uint64_t size, uint64_t to);
void receive_bytes(const Message *message);
