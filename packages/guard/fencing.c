/* Freezes, kills and thaws the HA guests, and arms the watchdog that backs this up. */
#define _GNU_SOURCE
#include "state.h"

#include <string.h>

/* Time for the heartbeat process to log the reason for a reset. */
#define LOG_TIME (250 * MILLISECOND)

static void thaw(struct guest *guest) {
  if (guest->frozen)
    thaw_guest(guest->vmid);
  guest->frozen = false;
}

void begin_killing(const char *reason, int64_t latest) {
  phase = KILLING;
  reset_at = latest;
  must_reset = must_reset || must_hold;
  size_t running = 0;
  for (size_t at = 0; at < guest_count; at++) {
    guests[at].kill_pending = true;
    if (!is_active(&guests[at]))
      continue;
    running++;
    must_reset = must_reset || queues_writes(&guests[at]);
  }
  /* Too late to kill the guests: other nodes may already be running them. */
  if (running > 0 && now() >= reset_at)
    reset_now(&watchdog);
  log_line("%s: killing %zu HA guests%s", reason, running, must_reset ? ", and the watchdog resets this node" : "");
}

/* A reset that is certain does not wait for the watchdog, whose timer the kernel would restart if the guard died. */
void advance_reset(void) {
  if (must_reset && reset_at > now() + LOG_TIME)
    reset_at = now() + LOG_TIME;
}

void continue_killing(void) {
  bool gone = true;
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].kill_pending && !kill_guest(guests[at].vmid))
      gone = false;
  if (phase == KILLING && (!gone || must_reset)) {
    if (now() >= reset_at)
      reset_now(&watchdog);
    return;
  }
  if (!gone)
    return;
  for (size_t at = 0; at < guest_count; at++) {
    /* An empty cgroup that stays frozen would freeze the guest's next start. */
    if (guests[at].kill_pending)
      thaw(&guests[at]);
    guests[at].kill_pending = false;
  }
  /* `gone` removes the fence, which must stay while guests are frozen. */
  if (phase == FROZEN || phase == STOPPING)
    return;
  if (phase == KILLING) {
    phase = IDLE;
    not_before = now();
    log_line("no HA guest has a process any more");
  }
  send_to_heartbeat("gone\n", 5);
}

/* Freezes the guests that have processes, and kills those that cannot be frozen. */
void freeze_guests(void) {
  for (size_t at = 0; at < guest_count; at++) {
    struct guest *guest = &guests[at];
    if (guest->kill_pending || !guest_has_processes(guest->vmid))
      continue;
    guest->needs_proof = guest->needs_proof || (!guest->frozen && can_freeze(guest));
    guest->frozen = can_freeze(guest);
    guest->kill_pending = !guest->frozen || !freeze_guest(guest->vmid);
  }
}

/* Takes the guests out of action by `latest`, with the mildest methods that they allow. */
void expire(const char *reason, int64_t latest) {
  size_t freezable = 0;
  bool needs_reset = false;
  for (size_t at = 0; at < guest_count; at++) {
    guests[at].needs_proof = false;
    if (!is_active(&guests[at]))
      continue;
    guests[at].needs_proof = can_freeze(&guests[at]);
    freezable += can_freeze(&guests[at]);
    needs_reset = needs_reset || guests[at].method == RESET;
    must_hold = must_hold || guests[at].method == HOLD;
  }
  if ((freezable == 0 && !must_hold) || needs_reset || now() >= latest) {
    begin_killing(reason, latest);
    advance_reset();
    return;
  }
  phase = FROZEN;
  frozen_at = frozen_until = now();
  exit_by = 0;
  reset_at = latest;
  is_contained = false;
  freeze_guests();
  send_guest_list();
  log_line("%s: freezing %zu HA guests%s%s", reason, freezable, must_hold ? ", blocking NFS" : "",
           any_kill_pending() ? ", killing those that cannot be frozen" : "");
}

/* Takes over the frozen guests of a guard that has died. Its watchdog keeps running until they are contained. */
void adopt_frozen_guests(void) {
  /* The writes behind an inherited hold may be those of any guest on NFS. */
  for (size_t at = 0; must_hold && at < guest_count; at++)
    guests[at].may_have_writes = guests[at].method == HOLD;
  for (size_t at = 0; at < guest_count; at++) {
    if (!guest_is_frozen(guests[at].vmid))
      continue;
    if (!guest_has_processes(guests[at].vmid))
      thaw_guest(guests[at].vmid);
    else if (phase == WAITING && can_freeze(&guests[at]))
      expire("found frozen guests", now() + watchdog_timeout * SECOND);
  }
  /* The guests may have exited, but their writes are still queued behind the hold. */
  if (phase == WAITING && must_hold)
    expire("found NFS blocked", now() + watchdog_timeout * SECOND);
}

void kill_all(const char *reason) {
  begin_killing(reason, phase == FROZEN && !is_contained ? reset_at : now() + watchdog_timeout * SECOND);
}

void abandon(void) {
  if (phase == FROZEN)
    kill_all("the frozen guests cannot continue");
}

bool arm_watchdog(void) {
  if (!watchdog.open) {
    const char *problem = open_watchdog(&watchdog, watchdog_path, watchdog_timeout);
    if (problem) {
      if (strcmp(problem, watchdog_problem) != 0)
        log_line("watchdog %s: %s", watchdog_path, problem);
      watchdog_problem = problem;
      return false;
    }
    watchdog_problem = "";
    log_line("watchdog '%s' resets this node after %d s%s", watchdog.identity, watchdog.timeout,
         watchdog.caused_boot ? "; it has done so the last time" : "");
  }
  return true;
}

void become_alive(void) {
  if (!arm_watchdog())
    return;
  phase = ALIVE;
  last_fed = 0;
  must_hold = false;
  for (size_t at = 0; at < guest_count; at++)
    if (!guests[at].kill_pending)
      thaw(&guests[at]);
  send_guest_list();
  log_line("heartbeats succeed: HA guests may run here");
}
