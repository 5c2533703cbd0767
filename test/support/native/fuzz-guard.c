/* Gives the guard random requests and heartbeat lines. It reaches no guest, process or watchdog. */
#include "fuzz.h"

#include <signal.h>

#define kill(pid, number) ((void)0)
#define signal(number, handler) ((void)(handler))
#define exit(code) ((void)0)
#define main guard_main
#include "../../../packages/guard/fencing.c"
#include "../../../packages/guard/guests.c"
#include "../../../packages/guard/heartbeat.c"
#include "../../../packages/guard/main.c"
#include "../../../packages/guard/messages.c"
#include "../../../packages/guard/requests.c"
#include "../../../packages/guard/resignation.c"
#include "../../../packages/guard/shutdown.c"
#include "../../../packages/guard/state.c"
#include "../../../packages/guard/streams.c"

bool add_group_parent(const char *folder) { return folder; }
bool kill_guest(unsigned vmid) { return vmid % 7 > 0 || below(2); }
bool guest_has_processes(unsigned vmid) { return vmid % 2; }
bool freeze_guest(unsigned vmid) { return vmid % 3; }
void thaw_guest(unsigned vmid) { (void)vmid; }
bool thaw_unplugged(unsigned vmid) { return vmid % 4; }
bool guest_is_frozen(unsigned vmid) { return vmid % 5 == 0; }
bool hold_nfs(bool wanted) { return wanted; }
bool is_nfs_held(void) { return false; }
void renew_hold(void) {}
void begin_flush(void) {}
enum flush poll_flush(void) { return below(3); }
const char *open_watchdog(struct watchdog *device, const char *path, int timeout) { return (void)device, (void)timeout, path; }
void feed_watchdog(struct watchdog *device) { (void)device; }
bool close_watchdog(struct watchdog *device) { return device; }
void reset_now(const struct watchdog *device) { (void)device; }
int enter(int argc, char **argv) { return (void)argv, argc; }

/* The other nodes may have seen the shorter deadline that a heartbeat process announces just before it dies. */
static void check_last_limit(void) {
  int ends[2];
  CHECK(pipe(ends) == 0 && dprintf(ends[1], "limit 1 1\n") > 0 && close(ends[1]) == 0);
  heartbeat = fork();
  if (heartbeat == 0) _exit(0);
  siginfo_t child;
  CHECK(waitid(P_PID, heartbeat, &child, WEXITED | WNOWAIT) == 0);
  from_heartbeat.fd = ends[0];
  expires_at = INT64_MAX;
  watch_heartbeat();
  CHECK(heartbeat == 0 && expires_at < INT64_MAX);
}

static void fuzz_once(void) {
  if (heartbeat <= 0) check_last_limit();
  static const char *const words[] = {"guests", "announce ", "abandon", "enter ", "status", "end open", "end fenced", "sent ", "thaw ", "release ",
                                      "acknowledged ", "limit ", "kill ", "fenced", "ended", "resign disk", "resign fenced",
                                      " 100", " 101!", " 102*", " 103~", " 104*=", "shutdown on", "shutdown off", " "};
  static char line[LINE];
  /* A heartbeat process that seems to run keeps the guard from starting one. */
  heartbeat = 1;
  phase = below(COUNT(phase_names));
  char *text = random_text(words, COUNT(words));
  int ends[2];
  CHECK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, ends) == 0);
  CHECK(dprintf(ends[1], "%s\n", text) > 0);
  struct stream *client = clients;
  client->fd = ends[0];
  client->length = 0;
  CHECK(receive(client));
  if (below(2)) {
    while (next_line(client, line)) handle_heartbeat_line(line);
    CHECK(client->length == 0);
  } else {
    CHECK(next_line(client, line));
    handle_request(client, line);
    /* Only `end` is answered later. */
    ssize_t length = read(ends[1], line, LINE);
    CHECK(is_ending || (length > 0 && line[length - 1] == '\n'));
  }
  if (client->fd >= 0) close(client->fd);
  if (below(100) == 0) guest_count = 0;
  is_ending = false;
  if (below(10) == 0) resignation = NOT_RESIGNED;
  close(ends[1]);
  free(text);
}
