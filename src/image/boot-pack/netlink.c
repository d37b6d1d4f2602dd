// Requests to the kernel by generic netlink (linux/genetlink.h).
#include "netlink.h"
#include "system.h"
#include <errno.h>
#include <string.h>
#include <unistd.h>

static void begin(struct message *message, uint16_t family, uint8_t command) {
  *message = (struct message){
      .header = {.nlmsg_len = NLMSG_LENGTH(GENL_HDRLEN),
                 .nlmsg_type = family,
                 .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK},
      .command = {.cmd = command, .version = 1},
  };
}

void begin_message(struct message *message, const char *family, uint8_t command) {
  begin(message, GENL_ID_CTRL, CTRL_CMD_GETFAMILY);
  add_attribute(message, CTRL_ATTR_FAMILY_NAME, family, strlen(family) + 1);
  if (!exchange(message)) fail("the kernel has no driver %s: %m", family);
  begin(message, *(const uint16_t *)find_attribute(message, CTRL_ATTR_FAMILY_ID), command);
}

struct nlattr *add_attribute(struct message *message, uint16_t type, const void *value, size_t length) {
  struct nlattr *attribute = (struct nlattr *)((char *)message + message->header.nlmsg_len);
  *attribute = (struct nlattr){.nla_type = type, .nla_len = (uint16_t)(NLA_HDRLEN + length)};
  memcpy(attribute + 1, value, length);
  message->header.nlmsg_len += NLA_ALIGN(attribute->nla_len);
  return attribute;
}

struct nlattr *begin_nest(struct message *message, uint16_t type) {
  return add_attribute(message, type | NLA_F_NESTED, "", 0);
}

void end_nest(struct message *message, struct nlattr *nest) {
  nest->nla_len = (uint16_t)((char *)message + message->header.nlmsg_len - (char *)nest);
}

// Replaces the message with the kernel's first reply. Returns false and sets errno if that is an error.
bool exchange(struct message *message) {
  int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_GENERIC);
  if (fd < 0 || send(fd, message, message->header.nlmsg_len, 0) < 0 || recv(fd, message, sizeof *message, 0) < 0)
    fail("netlink: %m");
  close(fd);
  errno = message->header.nlmsg_type == NLMSG_ERROR ? -((struct nlmsgerr *)NLMSG_DATA(&message->header))->error : 0;
  return errno == 0;
}

const void *find_attribute(const struct message *message, uint16_t type) {
  for (size_t offset = NLMSG_LENGTH(GENL_HDRLEN); offset < message->header.nlmsg_len;) {
    const struct nlattr *attribute = (const struct nlattr *)((const char *)message + offset);
    if (attribute->nla_type == type) return attribute + 1;
    offset += NLA_ALIGN(attribute->nla_len);
  }
  fail("a reply of the kernel lacks the attribute %u", type);
}
