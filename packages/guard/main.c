/*
 * Fences the HA guests of a node that has lost contact with the cluster.
 *
 * The guard starts the heartbeat process (packages/server/src/bin/heartbeat.ts), which reports the send time of each successful
 * heartbeat. While the last heartbeat is within the deadline, the guard feeds the watchdog. Once the deadline passes, it freezes or
 * kills the HA guests, and resumes feeding only after none of them can have any effect. Other nodes rely on this: they start the
 * guests as soon as the watchdog would have fired. See docs/decisions/0022-riding-out-outages.md.
 *
 * To stay responsive, the guard opens only kernel-provided files, never blocks on another process, and locks all of its memory.
 *
 * ryokan-guard serve SOCKET WATCHDOG DEADLINE-MS WATCHDOG-SECONDS GROUP... -- HEARTBEAT-PROGRAM ARGUMENT...
 * ryokan-guard enter ...: see enter.c
 * ryokan-guard test WATCHDOG SECONDS: arms the watchdog and never feeds it, which should reset the machine
 *
 * Socket requests, one line each (see packages/server/src/cluster/fencing/guard.ts):
 *   guests 100 101!      Sets the cluster's HA guests. A suffix selects the `enum method`, and a `=` after it marks a self-contained guest.
 *   announce 100~        Sets the method of a guest that is about to open a disk.
 *   abandon              Kills the guests if they are frozen.
 *   shutdown on|off      Says whether the machine is shutting down. A freeze then leads to phase STOPPING.
 *   enter 100            Asks whether the guest may start on this node.
 *   status               Returns the status as one line of JSON.
 *   end fenced           Stops the guard. No HA guest is running here, so other nodes may take them over immediately.
 *   end open             Stops the guard because HA is disabled. Guests keep running.
 */
#define _GNU_SOURCE
#include "state.h"

#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

/* Interval between checks on processes that are being killed. */
#define KILL_INTERVAL (20 * MILLISECOND)

static void check_timers(void) {
  static int64_t asleep = -1;
  int64_t slept = time_asleep();
  if (asleep >= 0 && slept - asleep > SECOND / 2) {
    not_before = now();
    if (phase == ALIVE)
      expire("this machine was suspended", expires_at + watchdog.timeout * SECOND);
  }
  asleep = slept;
  if (phase == FROZEN)
    frozen_until = now();
  if (phase == ALIVE && now() >= expires_at)
    expire("heartbeats fail", expires_at + watchdog.timeout * SECOND);
  if (any_kill_pending() || phase == KILLING)
    continue_killing();
  if (is_fenced_after_exit && !any_kill_pending()) {
    is_fenced_after_exit = false;
    if (phase == FROZEN)
      kill_all("this node was fenced");
  }
  bool is_held = hold_nfs(must_hold) || !must_hold;
  if (phase == FROZEN && !is_contained) {
    if (now() >= reset_at)
      begin_killing("the guests were not stopped in time", reset_at);
    else
      is_contained = is_held && !any_kill_pending() && arm_watchdog();
  }
  if (phase == FROZEN && is_contained && is_shutting_down && !is_ending)
    begin_stopping();
  if (phase == STOPPING)
    continue_stopping();
  int64_t time = now();
  if ((phase == ALIVE || phase == IDLE || (phase == FROZEN && is_contained)) && time - last_fed >= FEED_INTERVAL) {
    if (phase == IDLE && any_running()) {
      begin_killing("an HA guest has a process without leave", time + watchdog.timeout * SECOND);
      return;
    }
    /* Catches a network device that a task has added in the meantime. */
    if (phase == FROZEN) {
      freeze_guests();
      send_guest_list();
    }
    feed_watchdog(&watchdog);
    last_fed = time;
  }
  if (is_ending && (ending_until == 0 || now() >= ending_until))
    finish_end(ending_until == 0);
}

/* Returns the time in milliseconds until the next timer is due. */
static int poll_timeout_ms(void) {
  int64_t time = now();
  if (phase == KILLING || any_kill_pending() || (phase == FROZEN && !is_contained))
    return KILL_INTERVAL / MILLISECOND;
  int64_t next = phase == WAITING ? time + SECOND / 2 : last_fed + FEED_INTERVAL;
  if (phase == ALIVE && expires_at < next)
    next = expires_at;
  if (is_ending && ending_until < next)
    next = ending_until;
  /* Round up, so that poll does not return just before the timer is due. */
  return next <= time ? 0 : (int)((next - time) / MILLISECOND) + 1;
}

static void serve(int listener) {
  static char line[LINE];
  struct pollfd polled[MAX_CLIENTS + 2];
  for (;;) {
    watch_heartbeat();
    check_timers();
    polled[0] = (struct pollfd){.fd = listener, .events = POLLIN};
    polled[1] = (struct pollfd){.fd = from_heartbeat.fd, .events = POLLIN};
    for (size_t at = 0; at < MAX_CLIENTS; at++)
      polled[at + 2] = (struct pollfd){.fd = (int)at == ending_client && is_ending ? -1 : clients[at].fd, .events = POLLIN};
    if (poll(polled, MAX_CLIENTS + 2, poll_timeout_ms()) <= 0)
      continue;
    /* Check the timers before handling requests, so that no guest is admitted after the deadline. */
    check_timers();
    if (polled[1].revents) {
      if (!receive(&from_heartbeat))
        kill_heartbeat();
      while (next_line(&from_heartbeat, line))
        handle_heartbeat_line(line);
    }
    for (size_t at = 0; at < MAX_CLIENTS; at++) {
      if (!polled[at + 2].revents || clients[at].fd < 0)
        continue;
      bool open = receive(&clients[at]);
      if (next_line(&clients[at], line))
        handle_request(&clients[at], line);
      else if (!open)
        close_client(&clients[at]);
    }
    if (polled[0].revents)
      accept_client(listener);
  }
}

static int listen_at(const char *path) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  if (strlen(path) >= sizeof address.sun_path)
    return -1;
  strcpy(address.sun_path, path);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  unlink(path);
  umask(077);
  if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, MAX_CLIENTS) != 0)
    return -1;
  return fd;
}

/* Keeps the guard running on an overloaded node. The status reports whether real-time priority and memory locking succeeded. */
static void raise_priority(void) {
  struct sched_param priority = {.sched_priority = sched_get_priority_min(SCHED_RR) + 1};
  is_realtime = sched_setscheduler(0, SCHED_RR | SCHED_RESET_ON_FORK, &priority) == 0;
  is_locked = mlockall(MCL_CURRENT | MCL_FUTURE) == 0;
  int fd = open("/proc/self/oom_score_adj", O_WRONLY | O_CLOEXEC);
  if (fd >= 0) {
    (void)!write(fd, "-1000", 5);
    close(fd);
  }
}

static int usage(void) {
  fputs("ryokan-guard: started by the Ryokan daemon; see packages/guard/main.c\n", stderr);
  return 2;
}

static int test(const char *path, int timeout) {
  const char *problem = open_watchdog(&watchdog, path, timeout);
  if (problem) {
    fprintf(stderr, "ryokan-guard: %s: %s\n", path, problem);
    return 1;
  }
  for (;;)
    pause();
}

int main(int argc, char **argv) {
  if (argc > 1 && strcmp(argv[1], "enter") == 0)
    return enter(argc - 2, argv + 2);
  if (argc == 4 && strcmp(argv[1], "test") == 0)
    return test(argv[2], atoi(argv[3]));
  if (argc < 9 || strcmp(argv[1], "serve") != 0)
    return usage();
  watchdog_path = argv[3];
  default_deadline = atoll(argv[4]) * MILLISECOND;
  watchdog_timeout = atoi(argv[5]);
  int at = 6;
  for (; at < argc && strcmp(argv[at], "--") != 0; at++)
    if (!add_group_parent(argv[at]))
      return usage();
  heartbeat_command = argv + at + 1;
  if (at == 6 || at + 1 >= argc || default_deadline <= 0 || watchdog_timeout <= 0)
    return usage();
  /* A system shutdown sends SIGTERM to all processes. Only in phase STOPPING may that end the guard. */
  for (int number = 1; number <= SIGTERM; number++)
    if (number == SIGHUP || number == SIGINT || number == SIGPIPE || number == SIGTERM)
      signal(number, SIG_IGN);
  for (size_t client = 0; client < MAX_CLIENTS; client++)
    clients[client].fd = -1;
  int listener = listen_at(argv[2]);
  if (listener < 0) {
    perror("ryokan-guard: socket");
    return 1;
  }
  must_hold = is_nfs_held();
  raise_priority();
  serve(listener);
}
