/* Handles the requests on the socket, which main.c lists. */
#define _GNU_SOURCE
#include "state.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* Timeout for the heartbeat process to confirm an `end` request. */
#define END_TIMEOUT (4 * SECOND)
/* The mode of a pending `end` request. */
static bool ends_open;

void close_client(struct stream *client) {
  close(client->fd);
  client->fd = -1;
}

__attribute__((format(printf, 2, 3))) static void answer(struct stream *client, const char *format, ...) {
  char line[1024];
  va_list values;
  va_start(values, format);
  int length = vsnprintf(line, sizeof line, format, values);
  va_end(values);
  if (length > 0)
    (void)!send(client->fd, line, (size_t)length, MSG_NOSIGNAL);
  close_client(client);
}

static void report(struct stream *client) {
  int64_t age = last_sent ? (now() - last_sent) / MILLISECOND : -1;
  const char *phase_name = phase == ALIVE && resignation != NOT_RESIGNED ? "resigned" : phase_names[phase];
  answer(client,
         "{\"phase\":\"%s\",\"heartbeatAge\":%lld,\"guests\":%zu,\"watchdog\":\"%s\",\"timeout\":%d,\"problem\":\"%s\","
         "\"resetLastTime\":%s,\"realtime\":%s,\"locked\":%s,\"holdsNfs\":%s,\"frozenAt\":%lld,\"frozenUntil\":%lld}\n",
         phase_name, (long long)age, guest_count, watchdog.open ? watchdog.identity : "", watchdog.timeout,
         watchdog_problem, watchdog.caused_boot ? "true" : "false", is_realtime ? "true" : "false",
         is_locked ? "true" : "false", must_hold ? "true" : "false",
         (long long)(frozen_at / MILLISECOND), (long long)(frozen_until / MILLISECOND));
}

static void admit(struct stream *client, const char *word) {
  unsigned long vmid = strtoul(word, nullptr, 10);
  if (phase != ALIVE || is_ending || now() >= expires_at)
    answer(client, "this node has no contact with the majority of the cluster\n");
  else if (resignation != NOT_RESIGNED)
    answer(client, "this node was fenced or its system disk has failed, so it starts no HA guests\n");
  else if (vmid == 0 || !add_guest((unsigned)vmid))
    answer(client, "too many HA guests\n");
  else
    answer(client, "yes\n");
}

/* Without the guard, nothing would thaw the guests, or discard their queued writes. */
static bool is_indispensable(void) { return (phase == FROZEN && any_running()) || must_hold || must_reset; }

static void begin_end(struct stream *client, bool open) {
  if (phase == STOPPING) {
    bool stays = must_hold || any_running();
    answer(client, stays ? "disarmed\n" : "ended\n");
    if (!stays)
      exit(0);
    return;
  }
  if (is_indispensable() || (!open && any_running())) {
    answer(client, "an HA guest runs on this node\n");
    return;
  }
  if (heartbeat <= 0)
    start_heartbeat();
  is_ending = true;
  ends_open = open;
  ending_client = (int)(client - clients);
  ending_until = now() + END_TIMEOUT;
  const char *line = open ? "end open\n" : "end fenced\n";
  send_to_heartbeat(line, strlen(line));
}

/* Without confirmation from the heartbeat process, the guard exits only for `end fenced` with no HA guest running. */
void finish_end(bool confirmed) {
  struct stream *client = &clients[ending_client];
  if (is_indispensable() || (!confirmed && (ends_open || any_running()))) {
    is_ending = false;
    answer(client, "the cluster does not answer\n");
    return;
  }
  close_watchdog(&watchdog);
  answer(client, "ended\n");
  kill_heartbeat();
  exit(0);
}

void handle_request(struct stream *client, char *line) {
  if (strncmp(line, "guests", 6) == 0) {
    set_guests(line + 6);
    answer(client, "ok\n");
  } else if (strncmp(line, "announce ", 9) == 0) {
    bool is_late = phase == FROZEN || phase == KILLING || phase == STOPPING;
    if (!is_late)
      for_each_vmid(line + 9, announce_guest);
    answer(client, is_late ? "late\n" : "ok\n");
  } else if (strcmp(line, "abandon") == 0) {
    abandon();
    answer(client, "ok\n");
  } else if (strncmp(line, "shutdown ", 9) == 0) {
    is_shutting_down = strcmp(line + 9, "on") == 0;
    answer(client, "ok\n");
  } else if (strncmp(line, "enter ", 6) == 0)
    admit(client, line + 6);
  else if (strcmp(line, "status") == 0)
    report(client);
  else if (!is_ending && (strcmp(line, "end open") == 0 || strcmp(line, "end fenced") == 0))
    begin_end(client, line[4] == 'o');
  else
    answer(client, "unknown request\n");
}

void accept_client(int listener) {
  int fd = accept4(listener, nullptr, nullptr, SOCK_CLOEXEC | SOCK_NONBLOCK);
  for (size_t at = 0; fd >= 0 && at < MAX_CLIENTS; at++)
    if (clients[at].fd < 0) {
      clients[at].fd = fd;
      clients[at].length = 0;
      return;
    }
  if (fd >= 0)
    close(fd);
}
