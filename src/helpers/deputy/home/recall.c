// Asks the guest to send the process home, and keeps the reason for the status file.
#include "recall.h"
#include "../link.h"

bool is_recalling;
char home_reason[sizeof failure];
const char *reason_code = "";

void recall(const char *why) {
  if (is_recalling) return;
  is_recalling = true;
  snprintf(home_reason, sizeof home_reason, "%s", why);
  link_send((Header){.type = MSG_RECALL}, NULL);
}

// The same would happen again on that kind of CPU.
void recall_for_cpu(const char *why) {
  if (!is_recalling) reason_code = "instruction";
  recall(why);
}
