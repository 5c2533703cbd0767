/* The table of HA guests. */
#define _GNU_SOURCE
#include "state.h"

#include <stdlib.h>
#include <string.h>

struct guest *find_guest(unsigned vmid) {
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].vmid == vmid)
      return &guests[at];
  return nullptr;
}

struct guest *add_guest(unsigned vmid) {
  struct guest *known = find_guest(vmid);
  if (known || guest_count == MAX_GUESTS)
    return known;
  guests[guest_count] = (struct guest){.vmid = vmid};
  return &guests[guest_count++];
}

/* Calls `visit` for each VMID in a list such as ` 100 101!`. */
void for_each_vmid(char *list, void (*visit)(unsigned vmid, const char *suffix)) {
  for (char *word = strtok(list, " "); word; word = strtok(nullptr, " ")) {
    char *end;
    unsigned long vmid = strtoul(word, &end, 10);
    if (end != word && vmid > 0 && vmid <= 999999999)
      visit((unsigned)vmid, end);
  }
}

static void list_guest(unsigned vmid, const char *suffix) {
  enum method method = (enum method)*suffix;
  struct guest *guest = add_guest(vmid);
  if (!guest || guest->announced)
    return;
  /* A guest that has just migrated away has flushed its writes. */
  guest->may_have_writes = guest->may_have_writes && guest->method == method;
  /* After a change between HOLD and RESET, the page cache still holds the same writes. */
  if (guest->method != method && method != HOLD && method != RESET)
    guest->cache = CLEAN;
  guest->method = method;
  guest->is_self_contained = strcmp(suffix, "*=") == 0;
  guest->listed = true;
}

void announce_guest(unsigned vmid, const char *suffix) {
  struct guest *guest = add_guest(vmid);
  if (!guest)
    return;
  guest->method = (enum method)*suffix;
  guest->is_self_contained = false;
  guest->announced = true;
}

void mark_for_kill(unsigned vmid, const char *suffix) {
  (void)suffix;
  struct guest *guest = add_guest(vmid);
  if (guest)
    guest->kill_pending = true;
}

bool any_kill_pending(void) {
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].kill_pending)
      return true;
  return false;
}

bool any_running(void) {
  for (size_t at = 0; at < guest_count; at++)
    if (guest_has_processes(guests[at].vmid))
      return true;
  return false;
}

bool queues_writes(const struct guest *guest) { return guest->method == RESET || guest->method == HOLD; }

bool can_freeze(const struct guest *guest) { return guest->method == FREEZE || guest->method == HOLD; }

bool is_active(const struct guest *guest) { return guest->may_have_writes || guest_has_processes(guest->vmid); }

void set_guests(char *list) {
  /* The daemon sends the list every second, so a change takes effect after the thaw. */
  if (phase == FROZEN || phase == STOPPING)
    return;
  for (size_t at = 0; at < guest_count; at++)
    guests[at].listed = guests[at].announced;
  for_each_vmid(list, list_guest);
  /* Guests that are being killed stay in the list until they have exited. */
  size_t kept = 0;
  for (size_t at = 0; at < guest_count; at++) {
    guests[at].announced = false;
    if (guests[at].listed || guests[at].kill_pending)
      guests[kept++] = guests[at];
  }
  guest_count = kept;
  if (!has_guest_list)
    adopt_frozen_guests();
  has_guest_list = true;
  if (phase == ALIVE)
    send_guest_list();
}
