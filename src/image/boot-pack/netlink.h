#pragma once
#include <linux/genetlink.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct message {
  struct nlmsghdr header;
  struct genlmsghdr command;
  char attributes[4096];
};

void begin_message(struct message *message, const char *family, uint8_t command);
struct nlattr *add_attribute(struct message *message, uint16_t type, const void *value, size_t length);
struct nlattr *begin_nest(struct message *message, uint16_t type);
void end_nest(struct message *message, struct nlattr *nest);
bool exchange(struct message *message);
const void *find_attribute(const struct message *message, uint16_t type);
