// Writes the file `status`, from which the agent learns how a stay goes. `readDeputyStatus` there describes its fields.
#include "status.h"
#include "cpu-time.h"
#include "freeze.h"
#include "stay.h"

#define MAX_JSON_INTEGER ((1UL << 53) - 1)

static const char *json(bool value) { return value ? "true" : "false"; }

// The agent must be able to read these figures, whatever the other node sends.
bool can_report(const Progress *progress) {
  return MIN(progress->cpu_ns, progress->overhead_ns) >= 0 && MIN(progress->work_ns, progress->lost_ns) >= 0 &&
         progress->overhead_ns <= INT64_MAX / 2 && MAX(progress->memory, progress->trips) <= MAX_JSON_INTEGER;
}

void report(const char *phase) {
  Progress *progress = &stay.progress;
  progress->cpu_ns = MAX(progress->cpu_ns, stay.cpu_ns);
  write_state("status",
              "{\"protocol\":%d,\"attempt\":%d,\"phase\":\"%s\",\"hasLeft\":%s,\"reason\":\"%s\",\"reasonCode\":\"%s\","
              "\"isNodeLost\":%s,\"isFollowed\":%s,"
              "\"isProtected\":%s,\"needsConsent\":%s,\"isEnding\":%s,\"checkpoints\":%lu,"
              "\"cpuMs\":%lld,\"workMs\":%lld,\"lostMs\":%lld,\"overheadMs\":%lld,\"trips\":%lu,"
              "\"memory\":%lu,\"delegatedBytes\":%lu,\"homeCpuMs\":%lld,\"departureCpuMs\":%lld,\"frozenMs\":%lld}\n",
              PROTOCOL, stay.request.attempt, phase, json(stay.has_left), stay.reason, stay.reason_code,
              json(stay.is_node_lost), json(must_stay_attached()), json(stay.is_protected && !stay.is_exposed),
              json(stay.needs_consent), json(stay.is_exposed), stay.checkpoint_count, progress->cpu_ns / MILLISECOND,
              progress->work_ns / MILLISECOND, progress->lost_ns / MILLISECOND,
              (progress->overhead_ns + stay.fetch_ns) / MILLISECOND, progress->trips, progress->memory,
              MIN(progress->delegated_bytes, MAX_JSON_INTEGER), (home_cpu_ns() - stay.requested_cpu_ns) / MILLISECOND,
              stay.departure_cpu_ns / MILLISECOND, stay.frozen_ns / MILLISECOND);
}
