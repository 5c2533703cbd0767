/* Handles the lines from the heartbeat process: leases, fences and their limits. */
#define _GNU_SOURCE
#include "state.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Time for a killed guest to leave its I/O, which waits until the kernel has reconnected to the storage and is rejected. */
#define EXIT_TIMEOUT (120 * SECOND)

struct lease {
  int64_t sent;
  int64_t end;
  /* The etcd revision of the heartbeat, or 0 for a ping. */
  long long revision;
  /* The rest of the line. */
  char *vmids;
};

/* Parses `SENT [DEADLINE-MS [REVISION [VMID...]]]`. SENT is in nanoseconds on CLOCK_MONOTONIC, the clock that Node.js uses. */
static struct lease parse_lease(char *text) {
  int64_t sent = strtoll(text, &text, 10);
  int64_t deadline_ms = strtoll(text, &text, 10);
  long long revision = strtoll(text, &text, 10);
  /* Numbers that would overflow count as a lease that has expired. */
  if (sent < 0 || sent > INT64_MAX / 4 || deadline_ms > INT64_MAX / 4 / MILLISECOND)
    return (struct lease){0, 0, 0, text};
  sent += time_asleep();
  return (struct lease){sent, sent + (deadline_ms > 0 ? deadline_ms * MILLISECOND : default_deadline), revision, text};
}

static void accept_proof(unsigned vmid, const char *suffix) {
  (void)suffix;
  struct guest *guest = find_guest(vmid);
  if (guest)
    guest->needs_proof = false;
}

/* Thaws the guests in `proven` and kills the other frozen ones, which may have run on another node. */
static void end_freeze(char *proven) {
  for_each_vmid(proven, accept_proof);
  for (size_t at = 0; at < guest_count; at++) {
    if (!guests[at].needs_proof)
      continue;
    log_line("guest %u may have had another owner since it was frozen, and is killed", guests[at].vmid);
    guests[at].kill_pending = true;
    /* The hold cannot release the writes of some guests and discard those of others. */
    if (guests[at].method == HOLD) {
      kill_all("the held writes cannot be released");
      return;
    }
  }
  become_alive();
}

/* `has_proof` is set if the heartbeat has checked the owners of the frozen guests. */
static void handle_heartbeat(struct lease lease, bool has_proof) {
  int64_t time = now();
  if (lease.sent > time || lease.sent <= not_before || time >= lease.end)
    return;
  if (phase == FROZEN && (!has_proof || !arm_watchdog()))
    return;
  if (lease.sent > last_sent)
    last_sent = lease.sent;
  if (lease.end > expires_at)
    expires_at = lease.end;
  if (phase == FROZEN && !any_kill_pending())
    end_freeze(lease.vmids);
  else if ((phase == WAITING || phase == IDLE) && has_guest_list && !any_kill_pending())
    become_alive();
  if (phase == ALIVE && lease.revision > 0) {
    char line[32];
    send_to_heartbeat(line, (size_t)snprintf(line, sizeof line, "running %lld\n", lease.revision));
  }
  for (size_t at = 0; phase == ALIVE && at < guest_count; at++) {
    guests[at].may_have_writes = queues_writes(&guests[at]) && guest_has_processes(guests[at].vmid);
    if (guests[at].may_have_writes)
      guests[at].cache = DIRTY;
  }
  if (phase == ALIVE && lease.revision > 0 && resignation != NOT_RESIGNED)
    release_guests(lease.revision);
}

static void mark_if_active(unsigned vmid, const char *suffix) {
  struct guest *guest = find_guest(vmid);
  if ((guest && guest->needs_proof) || guest_has_processes(vmid))
    mark_for_kill(vmid, suffix);
}

/* A frozen guest that is killed never runs again, and the method FREEZE says that its queued writes are harmless. */
static bool may_wait_for_exit(void) {
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].kill_pending && !(guests[at].frozen && guests[at].method == FREEZE))
      return false;
  if (exit_by == 0)
    exit_by = now() + EXIT_TIMEOUT;
  return now() < exit_by;
}

/* Kills all frozen guests. Returns true while some wait in I/O, which may outlast the watchdog time. */
static bool waits_for_frozen_guests(void) {
  if (phase != FROZEN || !is_contained || must_hold)
    return false;
  for (size_t at = 0; at < guest_count; at++)
    mark_if_active(guests[at].vmid, "");
  return any_kill_pending() && may_wait_for_exit();
}

/* Other nodes may already have taken over the guests in `list`. Every heartbeat repeats this until the fence is removed. */
static void handle_fence(char *list) {
  for_each_vmid(list, phase == FROZEN ? mark_if_active : mark_for_kill);
  is_fenced_after_exit = waits_for_frozen_guests();
  if (is_fenced_after_exit)
    return;
  if (phase == ALIVE || phase == FROZEN)
    kill_all("this node was fenced");
  else if (!any_kill_pending())
    send_to_heartbeat("gone\n", 5);
}

/* Handles `REVISION VMID...`: like `handle_fence`, but the frozen guests that are not listed stay frozen. */
static void handle_release(char *text) {
  long long revision = strtoll(text, &text, 10);
  if (phase != FROZEN) {
    handle_fence(text);
    return;
  }
  for_each_vmid(text, mark_if_active);
  for (size_t at = 0; at < guest_count; at++) {
    if (!guests[at].kill_pending)
      continue;
    if (guests[at].needs_proof && guests[at].method == HOLD) {
      kill_all("this node was fenced");
      return;
    }
    guests[at].needs_proof = false;
  }
  continue_killing();
  send_guest_list();
  if (!any_kill_pending()) {
    char line[32];
    send_to_heartbeat(line, (size_t)snprintf(line, sizeof line, "released %lld\n", revision));
  } else if (is_contained && !may_wait_for_exit()) {
    is_contained = false;
    reset_at = now() + watchdog_timeout * SECOND;
    log_line("this node was fenced: killing the HA guests that were taken over");
  }
}

static void handle_limit(char *text) {
  int64_t end = parse_lease(text).end;
  if (end < expires_at)
    expires_at = end;
}

/* See `GuardMessages` in packages/server/src/cluster/fencing/heartbeat.ts. */
void handle_heartbeat_line(char *line) {
  if (phase == STOPPING)
    return;
  if (strncmp(line, "sent ", 5) == 0)
    handle_heartbeat(parse_lease(line + 5), false);
  else if (strncmp(line, "thaw ", 5) == 0)
    handle_heartbeat(parse_lease(line + 5), true);
  else if (strncmp(line, "acknowledged ", 13) == 0) {
    if (phase == ALIVE)
      handle_heartbeat(parse_lease(line + 13), false);
    else
      send_to_heartbeat("expired\n", 8);
  } else if (strncmp(line, "limit ", 6) == 0)
    handle_limit(line + 6);
  else if (strncmp(line, "kill ", 5) == 0)
    for_each_vmid(line + 5, mark_for_kill);
  else if (strncmp(line, "fenced", 6) == 0)
    handle_fence(line + 6);
  else if (strncmp(line, "release ", 8) == 0)
    handle_release(line + 8);
  else if (strcmp(line, "resign disk") == 0)
    resign(DISK_FAILED);
  else if (strcmp(line, "resign fenced") == 0)
    resign(FENCE_ORDERED);
  else if (strcmp(line, "ended") == 0)
    ending_until = 0;
  advance_reset();
}

/*
 * The other nodes may have seen the shorter deadline that a heartbeat process announced just before it died. Its successor
 * repeats every other line. One read is enough, because the buffer is larger than the pipe.
 */
void apply_unread_limits(void) {
  static char line[LINE];
  receive(&from_heartbeat);
  while (next_line(&from_heartbeat, line))
    if (strncmp(line, "limit ", 6) == 0)
      handle_limit(line + 6);
}
