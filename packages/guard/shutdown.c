/* Phase STOPPING: the machine shuts down without its cluster. */
#define _GNU_SOURCE
#include "state.h"

#include <signal.h>
#include <stdlib.h>
#include <unistd.h>

static volatile sig_atomic_t is_terminated;

static void note_termination(int number) {
  (void)number;
  is_terminated = true;
}

/* The guests must be frozen and contained. Nothing that happens to them afterward needs the watchdog. */
void begin_stopping(void) {
  phase = STOPPING;
  size_t continued = 0;
  for (size_t at = 0; at < guest_count; at++) {
    struct guest *guest = &guests[at];
    if (guest->frozen && guest->is_self_contained && thaw_unplugged(guest->vmid)) {
      guest->frozen = false;
      continued++;
    } else
      guest->kill_pending = true;
  }
  continue_killing();
  close_watchdog(&watchdog);
  log_line("shutting down without the cluster: %zu HA guests continue without a network, and the others are killed", continued);
  /* The heartbeat process exits at the end of its input, after it has logged that line. */
  close(to_heartbeat);
  to_heartbeat = -1;
  signal(SIGTERM, note_termination);
}

/* Aborted NFS mounts may have left requests behind the hold, which only a reboot discards. */
static bool may_cancel_stopping(void) { return !is_shutting_down && !must_hold && !any_kill_pending() && heartbeat <= 0; }

/* The guests have had no effect outside this node, so the usual proof decides whether they get their network back. */
static void cancel_stopping(void) {
  signal(SIGTERM, SIG_IGN);
  expire("the shutdown was canceled", now() + watchdog_timeout * SECOND);
}

void continue_stopping(void) {
  /* systemd has stopped all units, one of which may have flushed the firewall. */
  if (is_terminated && must_hold)
    renew_hold();
  if (is_terminated || (!is_shutting_down && !must_hold && !any_running()))
    exit(0);
  if (now() - last_fed < FEED_INTERVAL)
    return;
  last_fed = now();
  if (may_cancel_stopping() && arm_watchdog()) {
    cancel_stopping();
    return;
  }
  /* Catches a network device that has been added or brought up in the meantime. */
  for (size_t at = 0; at < guest_count; at++)
    if (!guests[at].kill_pending && guest_has_processes(guests[at].vmid))
      guests[at].kill_pending = !guests[at].is_self_contained || !thaw_unplugged(guests[at].vmid);
}
