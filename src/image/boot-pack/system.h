#pragma once
#include <netinet/in.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdnoreturn.h>

void say(const char *format, ...) __attribute__((format(printf, 1, 2)));
void warn(const char *format, ...) __attribute__((format(printf, 1, 2)));
noreturn void fail(const char *format, ...) __attribute__((format(printf, 1, 2)));
void log_to_kernel(int fd);
int64_t now_us(void);
int64_t now_ms(void);
void *allocate(size_t count, size_t size);
int continue_in_background(void);
void end_foreground(int done, int null);
size_t available_memory(void);
int listen_tcp(in_addr_t address, int port, int flags);
bool wait_for(int fd, short events, int timeout_ms);
bool write_all(int fd, const void *bytes, size_t length);
bool read_all(int fd, void *bytes, size_t length, int64_t *budget_ms);
