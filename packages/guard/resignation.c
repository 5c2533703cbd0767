/* Releases the HA guests of a node that may no longer start any. */
#define _GNU_SOURCE
#include "state.h"

#include <stdio.h>

/* Time within which a node that an administrator has fenced must release all guests, or is reset. */
#define RELEASE_TIMEOUT (60 * SECOND)
/* Applies to FENCE_ORDERED. It is 0 once all guests have been released. */
static int64_t release_by;

void resign(enum resignation cause) {
  if (cause <= resignation)
    return;
  resignation = cause;
  if (cause == DISK_FAILED) {
    log_line("the system disk has failed: no HA guest starts here any more");
    return;
  }
  release_by = now() + RELEASE_TIMEOUT;
  if (phase == ALIVE || phase == FROZEN)
    kill_all("an administrator has fenced this node");
}

/* Marks the guests as CLEAN whose exit was followed by a whole flush. */
static void flush_exited_guests(void) {
  enum flush flush = poll_flush();
  bool is_due = false;
  for (size_t at = 0; flush != FLUSH_RUNNING && at < guest_count; at++) {
    struct guest *guest = &guests[at];
    if (guest->cache == FLUSHING && flush == FLUSH_DONE)
      guest->cache = CLEAN;
    else if (guest->cache != CLEAN && !guest_has_processes(guest->vmid)) {
      guest->cache = FLUSHING;
      is_due = true;
    }
  }
  if (is_due)
    begin_flush();
}

/* Tells the heartbeat process which guests can have no effect here, as checked after the heartbeat at `revision`. */
void release_guests(long long revision) {
  static char line[LINE];
  size_t length = (size_t)sprintf(line, "resigned %s %lld", resignation_names[resignation], revision);
  size_t released = 0;
  flush_exited_guests();
  for (size_t at = 0; at < guest_count && length < sizeof line - 16; at++)
    if (guests[at].cache == CLEAN && !is_active(&guests[at])) {
      length += (size_t)sprintf(line + length, " %u", guests[at].vmid);
      released++;
    }
  line[length++] = '\n';
  send_to_heartbeat(line, length);
  if (released == guest_count)
    release_by = 0;
  else if (release_by > 0 && now() >= release_by) {
    must_reset = true;
    kill_all("the writes of stopped guests were not flushed in time");
  }
}
