/* The variables and clocks that the parts of the guard share. state.h describes the variables. */
#define _GNU_SOURCE
#include "state.h"

#include <time.h>

enum phase phase = WAITING;
struct guest guests[MAX_GUESTS];
size_t guest_count;
bool has_guest_list;
struct watchdog watchdog;
const char *watchdog_path;
const char *watchdog_problem = "";
int watchdog_timeout;
int64_t default_deadline;
int64_t expires_at;
int64_t last_sent;
int64_t not_before;
int64_t last_fed;
int64_t reset_at;
int64_t exit_by;
bool is_fenced_after_exit;
bool must_reset;
bool must_hold;
bool is_contained;
int64_t frozen_at;
int64_t frozen_until;
enum resignation resignation;
bool is_shutting_down;
bool is_realtime;
bool is_locked;
char **heartbeat_command;
pid_t heartbeat;
int to_heartbeat = -1;
struct stream from_heartbeat = {.fd = -1};
struct stream clients[MAX_CLIENTS];
int ending_client = -1;
bool is_ending;
int64_t ending_until;

static int64_t read_clock(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec * SECOND + time.tv_nsec;
}

int64_t now(void) { return read_clock(CLOCK_BOOTTIME); }

int64_t time_asleep(void) { return read_clock(CLOCK_BOOTTIME) - read_clock(CLOCK_MONOTONIC); }
