// Messages over one TCP connection. Those queued between two flushes form a frame, which arrives whole or not at all.
// Frames are encrypted and authenticated by libsodium's secretstream, with keys that the agents exchange over TLS.
#include "deputy.h"

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sodium.h>

#define KEY_BYTES crypto_secretstream_xchacha20poly1305_KEYBYTES
#define HEADER_BYTES crypto_secretstream_xchacha20poly1305_HEADERBYTES
#define TAG_BYTES crypto_secretstream_xchacha20poly1305_ABYTES
#define MAX_FRAME_BYTES (64 * MEGABYTE)
#define READ_BYTES (256 * 1024UL)
// The next trip waits until the other side has handled this much.
#define MAX_LAZY_BYTES 1024

typedef struct {
  uint8_t *bytes;
  size_t start, end, capacity;
} Buffer;

int link_socket = -1;
uint64_t link_bytes;
static Buffer queued, encrypted, received, decrypted;
static bool is_urgent;
static crypto_secretstream_xchacha20poly1305_state sending, receiving;

// Returns room for `size` more bytes.
static uint8_t *reserve(Buffer *buffer, size_t size) {
  if (buffer->start > 0 && (buffer->start == buffer->end || buffer->end + size > buffer->capacity)) {
    memmove(buffer->bytes, buffer->bytes + buffer->start, buffer->end - buffer->start);
    buffer->end -= buffer->start;
    buffer->start = 0;
  }
  if (buffer->end + size > buffer->capacity)
    buffer->bytes = resize(buffer->bytes, buffer->capacity = 2 * (buffer->end + size));
  return buffer->bytes + buffer->end;
}

static short wait_for_socket(short events) {
  struct pollfd watched = {link_socket, events, 0};
  if (poll(&watched, 1, -1) < 0 && errno != EINTR) check(-1, "poll");
  return watched.revents;
}

// Reads what has arrived, without waiting.
void link_read(void) {
  ssize_t count = recv(link_socket, reserve(&received, READ_BYTES), READ_BYTES, MSG_DONTWAIT);
  if (count == 0) fail("the other node closed the connection");
  if (count < 0 && errno == EAGAIN) return;
  received.end += check(count, "the connection to the other node");
  link_bytes += count;
}

// Keeps reading while it waits, since both sides may send much at once.
static void write_all(const uint8_t *bytes, size_t size) {
  link_bytes += size;
  while (size > 0) {
    ssize_t count = send(link_socket, bytes, size, MSG_DONTWAIT | MSG_NOSIGNAL);
    if (count < 0 && errno == EAGAIN) {
      if (wait_for_socket(POLLIN | POLLOUT) & POLLIN) link_read();
      continue;
    }
    bytes += check(count, "the connection to the other node");
    size -= count;
  }
}

static void set_option(int level, int name, int value) {
  check(setsockopt(link_socket, level, name, &value, sizeof value), "setsockopt");
}

// The kernels judge whether the peer is alive, because a tracer may wait long for a file server.
void link_set_timeout(int seconds) { set_option(IPPROTO_TCP, TCP_USER_TIMEOUT, 1000 * seconds); }

void link_open(int socket, const char *hex_key, bool is_home) {
  uint8_t keys[2][KEY_BYTES], header[HEADER_BYTES];
  size_t size = 0;
  link_socket = socket;
  if (sodium_init() < 0) fail("libsodium cannot start");
  if (sodium_hex2bin(keys[0], sizeof keys, hex_key, LINK_KEY_DIGITS, NULL, &size, NULL) != 0 || size != sizeof keys)
    fail("the key is invalid");
  set_option(IPPROTO_TCP, TCP_NODELAY, 1);
  set_option(SOL_SOCKET, SO_KEEPALIVE, 1);
  set_option(IPPROTO_TCP, TCP_KEEPIDLE, 5);
  set_option(IPPROTO_TCP, TCP_KEEPINTVL, 5);
  crypto_secretstream_xchacha20poly1305_init_push(&sending, header, keys[is_home]);
  write_all(header, sizeof header);
  struct timeval timeout = {.tv_sec = 60};
  check(setsockopt(socket, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout), "setsockopt");
  if (recv(socket, header, sizeof header, MSG_WAITALL) != sizeof header) fail("the other node does not answer");
  crypto_secretstream_xchacha20poly1305_init_pull(&receiving, header, keys[!is_home]);
}

void link_close(void) {
  close_if_open(&link_socket);
  Buffer *buffers[] = {&queued, &encrypted, &received, &decrypted};
  for (size_t index = 0; index < COUNT(buffers); index++) {
    free(buffers[index]->bytes);
    *buffers[index] = (Buffer){0};
  }
}

// The message may wait for others to fill a frame.
void link_send_lazily(Header header, const void *data) {
  uint8_t *room = reserve(&queued, sizeof header + header.size);
  memcpy(room, &header, sizeof header);
  if (header.size > 0) memcpy(room + sizeof header, data, header.size);
  queued.end += sizeof header + header.size;
}

void link_send(Header header, const void *data) {
  link_send_lazily(header, data);
  is_urgent = true;
}

void link_discard_queued(void) { queued.end = 0; }

void link_flush(void) {
  if (queued.end <= (is_urgent ? 0 : MAX_LAZY_BYTES)) return;
  is_urgent = false;
  uint32_t size = queued.end + TAG_BYTES;
  uint8_t *frame = reserve(&encrypted, sizeof size + size);
  memcpy(frame, &size, sizeof size);
  crypto_secretstream_xchacha20poly1305_push(&sending, frame + sizeof size, NULL, queued.bytes, queued.end, NULL, 0, 0);
  queued.end = 0;
  write_all(frame, sizeof size + size);
}

// Returns the size of the next frame, or 0 if it has not been read completely.
static uint32_t next_frame_size(void) {
  uint32_t size;
  if (received.end - received.start < sizeof size) return 0;
  memcpy(&size, received.bytes + received.start, sizeof size);
  if (size <= TAG_BYTES || size > MAX_FRAME_BYTES) fail("a frame has an invalid size");
  return received.end - received.start < sizeof size + size ? 0 : size;
}

// Sending may have read a frame, which poll(2) does not announce again.
bool link_has_input(void) { return next_frame_size() > 0; }

static bool decrypt_frame(void) {
  uint32_t size = next_frame_size();
  if (size == 0) return false;
  const uint8_t *frame = received.bytes + received.start;
  uint8_t *plain = reserve(&decrypted, size);
  if (crypto_secretstream_xchacha20poly1305_pull(&receiving, plain, NULL, NULL, frame + sizeof size, size, NULL, 0))
    fail("a frame is not authentic");
  received.start += sizeof size + size;
  decrypted.end += size - TAG_BYTES;
  return true;
}

// Returns false if no complete message has been read yet.
bool link_next(Message *message) {
  if (decrypted.start == decrypted.end && !decrypt_frame()) return false;
  size_t left = decrypted.end - decrypted.start;
  if (left < sizeof(Header)) fail("a message is truncated");
  memcpy(&message->header, decrypted.bytes + decrypted.start, sizeof(Header));
  if (message->header.size > left - sizeof(Header)) fail("a message is truncated");
  message->data = decrypted.bytes + decrypted.start + sizeof(Header);
  decrypted.start += sizeof(Header) + message->header.size;
  return true;
}

Message link_wait(void) {
  Message message;
  link_flush();
  while (!link_next(&message)) {
    wait_for_socket(POLLIN);
    link_read();
  }
  return message;
}

// Copies a payload of fixed size.
void payload(const Message *message, void *to, size_t size) {
  if (message->header.size != size) fail("message %u has a wrong size", message->header.type);
  memcpy(to, message->data, size);
}
