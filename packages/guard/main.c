/*
 * Fences the HA guests of a node that has lost contact with the cluster.
 *
 * The guard starts the heartbeat process (packages/server/src/bin/heartbeat.ts), which reports the send time of each successful
 * heartbeat. While the last heartbeat is within the deadline, the guard feeds the watchdog. Once the deadline passes, it kills the
 * HA guests, and resumes feeding only after the kernel confirms that all of them have exited. Other nodes rely on this: they start
 * the guests as soon as the watchdog would have fired.
 *
 * To stay responsive, the guard opens only kernel-provided files, never blocks on another process, and locks all of its memory.
 *
 * ryokan-guard serve SOCKET WATCHDOG DEADLINE-MS WATCHDOG-SECONDS GROUP... -- HEARTBEAT-PROGRAM ARGUMENT...
 * ryokan-guard enter ...: see enter.c
 * ryokan-guard test WATCHDOG SECONDS: arms the watchdog and never feeds it, which should reset the machine
 *
 * Socket requests, one line each (see packages/server/src/cluster/fencing/guard.ts):
 *   guests 100 101!      Sets the cluster's HA guests. `!` marks a guest that requires a node reset in addition to being killed.
 *   enter 100            Asks whether the guest may start on this node.
 *   status               Returns the status as one line of JSON.
 *   end fenced           Stops the guard. No HA guest is running here, so other nodes may take them over immediately.
 *   end open             Stops the guard because HA is disabled. Guests keep running.
 */
#define _GNU_SOURCE
#include "guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <sched.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#define MAX_GUESTS 8192
#define LINE 131072
#define MAX_CLIENTS 8
#define FEED_INTERVAL SECOND
/* Interval between checks on processes that are being killed. */
#define KILL_INTERVAL (20 * MILLISECOND)
/* Timeout for the heartbeat process to confirm an `end` request. */
#define END_TIMEOUT (4 * SECOND)

/*
 * WAITING: no heartbeat has succeeded yet, and the watchdog is not armed.
 * ALIVE: heartbeats are succeeding, and HA guests may run.
 * KILLING: an HA guest may still have processes.
 * IDLE: no HA guest has processes, and none may start until the next successful heartbeat.
 */
enum phase { WAITING, ALIVE, KILLING, IDLE };
static const char *const phase_names[] = {"waiting", "alive", "killing", "idle"};

struct guest {
  unsigned vmid;
  bool needs_reset;
  bool kill_pending;
};

struct stream {
  int fd;
  size_t length;
  char text[LINE];
};

static enum phase phase = WAITING;
static struct guest guests[MAX_GUESTS];
static size_t guest_count;
/* Whether the daemon has sent the list of HA guests. */
static bool has_guest_list;
static struct watchdog watchdog;
static const char *watchdog_path;
static const char *watchdog_problem = "";
static int watchdog_timeout;
static int64_t deadline;
/* Send time of the last successful heartbeat. */
static int64_t last_sent;
/* Heartbeats sent before this time are ignored, because HA guests have since been killed or the machine was suspended. */
static int64_t not_before;
static int64_t last_fed;
/* The machine is reset at this time if an HA guest is still running. */
static int64_t reset_at;
/* Set when the host may still hold pending writes of a killed guest. Only a reset discards them. */
static bool must_reset;
static bool is_realtime;
static bool is_locked;

static char **heartbeat_command;
static pid_t heartbeat;
static int to_heartbeat = -1;
static struct stream from_heartbeat = {.fd = -1};
static int64_t heartbeat_since;

static struct stream clients[MAX_CLIENTS];
/* State of a pending `end` request: the waiting client, the mode and the deadline. */
static int ending_client = -1;
static bool is_ending;
static bool ends_open;
static int64_t ending_until;

static int64_t read_clock(clockid_t clock) {
  struct timespec time;
  clock_gettime(clock, &time);
  return time.tv_sec * SECOND + time.tv_nsec;
}

int64_t now(void) { return read_clock(CLOCK_BOOTTIME); }

int64_t time_asleep(void) { return read_clock(CLOCK_BOOTTIME) - read_clock(CLOCK_MONOTONIC); }

/* ---- heartbeat process ---- */

static void kill_heartbeat(void) {
  if (heartbeat > 0)
    kill(heartbeat, SIGKILL);
}

/* Never blocks. If the pipe is full, the heartbeat process has stopped reading and is killed. */
static void send_to_heartbeat(const char *line, size_t length) {
  if (to_heartbeat >= 0 && write(to_heartbeat, line, length) != (ssize_t)length)
    kill_heartbeat();
}

/* Sends a log line to the heartbeat process, which writes it to DATA/log/guard.log. */
__attribute__((format(printf, 1, 2))) static void log_line(const char *format, ...) {
  char line[512] = "log ";
  va_list values;
  va_start(values, format);
  int length = vsnprintf(line + 4, sizeof line - 5, format, values);
  va_end(values);
  if (length > (int)sizeof line - 6)
    length = sizeof line - 6;
  line[4 + length] = '\n';
  send_to_heartbeat(line, (size_t)length + 5);
}

static void send_guest_list(void) {
  static char line[LINE];
  size_t length = (size_t)sprintf(line, "guests");
  for (size_t at = 0; at < guest_count && length < sizeof line - 16; at++)
    length += (size_t)sprintf(line + length, " %u", guests[at].vmid);
  line[length++] = '\n';
  send_to_heartbeat(line, length);
}

static void start_heartbeat(void) {
  int in[2], out[2];
  heartbeat_since = now();
  if (pipe2(in, O_CLOEXEC) != 0)
    return;
  if (pipe2(out, O_CLOEXEC) != 0) {
    close(in[0]), close(in[1]);
    return;
  }
  fcntl(in[1], F_SETPIPE_SZ, 4 * LINE);
  pid_t guard = getpid();
  heartbeat = fork();
  if (heartbeat == 0) {
    /* Exit with the guard: other nodes take a heartbeat as proof that the guard is running. */
    prctl(PR_SET_PDEATHSIG, SIGKILL);
    if (getppid() != guard)
      _exit(1);
    signal(SIGPIPE, SIG_DFL);
    signal(SIGTERM, SIG_DFL);
    signal(SIGINT, SIG_DFL);
    signal(SIGHUP, SIG_DFL);
    dup2(in[0], 0);
    dup2(out[1], 1);
    execvp(heartbeat_command[0], heartbeat_command);
    _exit(127);
  }
  close(in[0]);
  close(out[1]);
  fcntl(in[1], F_SETFL, O_NONBLOCK);
  fcntl(out[0], F_SETFL, O_NONBLOCK);
  to_heartbeat = in[1];
  from_heartbeat.fd = out[0];
  from_heartbeat.length = 0;
  if (phase == ALIVE)
    send_guest_list();
}

static void watch_heartbeat(void) {
  if (heartbeat > 0 && waitpid(heartbeat, NULL, WNOHANG) == heartbeat) {
    close(to_heartbeat);
    close(from_heartbeat.fd);
    to_heartbeat = from_heartbeat.fd = -1;
    heartbeat = 0;
  }
  if (heartbeat <= 0 && !is_ending && now() - heartbeat_since > SECOND / 2)
    start_heartbeat();
}

/* ---- guests ---- */

static struct guest *find_guest(unsigned vmid) {
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].vmid == vmid)
      return &guests[at];
  return NULL;
}

static struct guest *add_guest(unsigned vmid) {
  struct guest *known = find_guest(vmid);
  if (known || guest_count == MAX_GUESTS)
    return known;
  guests[guest_count] = (struct guest){.vmid = vmid};
  return &guests[guest_count++];
}

/* Calls `visit` for each VMID in a list such as ` 100 101!`. */
static void for_each_vmid(char *list, void (*visit)(unsigned vmid, bool marked)) {
  for (char *word = strtok(list, " "); word; word = strtok(NULL, " ")) {
    char *end;
    unsigned long vmid = strtoul(word, &end, 10);
    if (end != word && vmid > 0 && vmid <= 999999999)
      visit((unsigned)vmid, *end == '!');
  }
}

static void list_guest(unsigned vmid, bool marked) {
  struct guest *guest = add_guest(vmid);
  if (guest)
    guest->needs_reset = marked;
}

static void mark_for_kill(unsigned vmid, bool marked) {
  (void)marked;
  struct guest *guest = add_guest(vmid);
  if (guest)
    guest->kill_pending = true;
}

static bool any_kill_pending(void) {
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].kill_pending)
      return true;
  return false;
}

static bool any_running(void) {
  for (size_t at = 0; at < guest_count; at++)
    if (guest_has_processes(guests[at].vmid))
      return true;
  return false;
}

static void begin_killing(const char *reason, int64_t latest) {
  phase = KILLING;
  reset_at = latest;
  size_t running = 0;
  for (size_t at = 0; at < guest_count; at++) {
    guests[at].kill_pending = true;
    if (!guest_has_processes(guests[at].vmid))
      continue;
    running++;
    must_reset = must_reset || guests[at].needs_reset;
  }
  /* Too late to kill the guests: other nodes may already be running them. */
  if (running > 0 && now() >= reset_at)
    reset_now(&watchdog);
  log_line("%s: killing %zu HA guests%s", reason, running, must_reset ? ", and the watchdog resets this node" : "");
}

static void continue_killing(void) {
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
  for (size_t at = 0; at < guest_count; at++)
    guests[at].kill_pending = false;
  if (phase == KILLING) {
    phase = IDLE;
    not_before = now();
    log_line("no HA guest has a process any more");
  }
  send_to_heartbeat("gone\n", 5);
}

/* ---- incoming messages ---- */

static void become_alive(void) {
  if (!watchdog.open) {
    const char *problem = open_watchdog(&watchdog, watchdog_path, watchdog_timeout);
    if (problem) {
      if (strcmp(problem, watchdog_problem) != 0)
        log_line("watchdog %s: %s", watchdog_path, problem);
      watchdog_problem = problem;
      return;
    }
    watchdog_problem = "";
    log_line("watchdog '%s' resets this node after %d s%s", watchdog.identity, watchdog.timeout,
         watchdog.caused_boot ? "; it has done so the last time" : "");
  }
  phase = ALIVE;
  last_fed = 0;
  send_guest_list();
  log_line("heartbeats succeed: HA guests may run here");
}

/* `sent` is in nanoseconds on CLOCK_MONOTONIC, the clock that Node.js uses. */
static void handle_heartbeat(int64_t sent) {
  int64_t time = now();
  sent += time_asleep();
  if (sent > time || sent <= not_before || time - sent >= deadline)
    return;
  if (sent > last_sent)
    last_sent = sent;
  if ((phase == WAITING || phase == IDLE) && has_guest_list && !any_kill_pending())
    become_alive();
}

static void handle_heartbeat_line(char *line) {
  if (strncmp(line, "sent ", 5) == 0)
    handle_heartbeat(strtoll(line + 5, NULL, 10));
  else if (strncmp(line, "fenced", 6) == 0) {
    /* Other nodes may already have taken over these guests. */
    for_each_vmid(line + 6, mark_for_kill);
    if (phase == ALIVE)
      begin_killing("this node was fenced", now() + watchdog.timeout * SECOND);
    else if (!any_kill_pending())
      send_to_heartbeat("gone\n", 5);
  } else if (strcmp(line, "ended") == 0)
    ending_until = 0;
}

static void answer(struct stream *client, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void close_client(struct stream *client) {
  close(client->fd);
  client->fd = -1;
}

static void answer(struct stream *client, const char *format, ...) {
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
  answer(client,
         "{\"phase\":\"%s\",\"heartbeatAge\":%lld,\"guests\":%zu,\"watchdog\":\"%s\",\"timeout\":%d,\"problem\":\"%s\","
         "\"resetLastTime\":%s,\"realtime\":%s,\"locked\":%s}\n",
         phase_names[phase], (long long)age, guest_count, watchdog.open ? watchdog.identity : "", watchdog.timeout,
         watchdog_problem, watchdog.caused_boot ? "true" : "false", is_realtime ? "true" : "false",
         is_locked ? "true" : "false");
}

static void admit(struct stream *client, const char *word) {
  unsigned long vmid = strtoul(word, NULL, 10);
  if (phase != ALIVE || is_ending || now() - last_sent >= deadline)
    answer(client, "this node has no contact with the majority of the cluster\n");
  else if (vmid == 0 || !add_guest((unsigned)vmid))
    answer(client, "too many HA guests\n");
  else
    answer(client, "yes\n");
}

static void begin_end(struct stream *client, bool open) {
  if (!open && any_running()) {
    answer(client, "an HA guest runs on this node\n");
    return;
  }
  is_ending = true;
  ends_open = open;
  ending_client = (int)(client - clients);
  ending_until = now() + END_TIMEOUT;
  const char *line = open ? "end open\n" : "end fenced\n";
  send_to_heartbeat(line, strlen(line));
}

/* Without confirmation from the heartbeat process, the guard exits only for `end fenced` with no HA guest running. */
static void finish_end(bool confirmed) {
  struct stream *client = &clients[ending_client];
  if (!confirmed && (ends_open || any_running())) {
    is_ending = false;
    answer(client, "the cluster does not answer\n");
    return;
  }
  close_watchdog(&watchdog);
  answer(client, "ended\n");
  kill_heartbeat();
  exit(0);
}

static void handle_request(struct stream *client, char *line) {
  if (strncmp(line, "guests", 6) == 0) {
    /* Guests that are being killed stay in the list until they have exited. */
    size_t kept = 0;
    for (size_t at = 0; at < guest_count; at++)
      if (guests[at].kill_pending)
        guests[kept++] = guests[at];
    guest_count = kept;
    for_each_vmid(line + 6, list_guest);
    has_guest_list = true;
    if (phase == ALIVE)
      send_guest_list();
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

/* Reads the available input. Returns false on end of file, on a read error, or if the buffer is full. */
static bool receive(struct stream *stream) {
  ssize_t length = read(stream->fd, stream->text + stream->length, sizeof stream->text - 1 - stream->length);
  if (length < 0)
    return errno == EAGAIN || errno == EINTR;
  stream->length += (size_t)length;
  return length > 0 && stream->length < sizeof stream->text - 1;
}

/* Moves the next complete line from the buffer to `line`. Returns NULL if there is no complete line. */
static char *next_line(struct stream *stream, char *line) {
  char *end = memchr(stream->text, '\n', stream->length);
  if (!end)
    return NULL;
  size_t length = (size_t)(end - stream->text);
  memcpy(line, stream->text, length);
  line[length] = '\0';
  stream->length -= length + 1;
  memmove(stream->text, end + 1, stream->length);
  return line;
}

static void accept_client(int listener) {
  int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
  for (size_t at = 0; fd >= 0 && at < MAX_CLIENTS; at++)
    if (clients[at].fd < 0) {
      clients[at].fd = fd;
      clients[at].length = 0;
      return;
    }
  if (fd >= 0)
    close(fd);
}

/* ---- timers ---- */

static void check_timers(void) {
  static int64_t asleep = -1;
  int64_t slept = time_asleep();
  if (asleep >= 0 && slept - asleep > SECOND / 2) {
    not_before = now();
    if (phase == ALIVE)
      begin_killing("this machine was suspended", last_sent + deadline + watchdog.timeout * SECOND);
  }
  asleep = slept;
  if (phase == ALIVE && now() - last_sent >= deadline)
    begin_killing("heartbeats fail", last_sent + deadline + watchdog.timeout * SECOND);
  if (any_kill_pending() || phase == KILLING)
    continue_killing();
  int64_t time = now();
  if ((phase == ALIVE || phase == IDLE) && time - last_fed >= FEED_INTERVAL) {
    if (phase == IDLE && any_running()) {
      begin_killing("an HA guest has a process without leave", time + watchdog.timeout * SECOND);
      return;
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
  if (phase == KILLING || any_kill_pending())
    return KILL_INTERVAL / MILLISECOND;
  int64_t next = phase == WAITING ? time + SECOND / 2 : last_fed + FEED_INTERVAL;
  if (phase == ALIVE && last_sent + deadline < next)
    next = last_sent + deadline;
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

/* ---- startup ---- */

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
  deadline = atoll(argv[4]) * MILLISECOND;
  watchdog_timeout = atoi(argv[5]);
  int at = 6;
  for (; at < argc && strcmp(argv[at], "--") != 0; at++)
    if (!add_group_parent(argv[at]))
      return usage();
  heartbeat_command = argv + at + 1;
  if (at == 6 || at + 1 >= argc || deadline <= 0 || watchdog_timeout <= 0)
    return usage();
  /* A system shutdown sends SIGTERM to all processes. The guard must keep running until it receives `end` or SIGKILL. */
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
  raise_priority();
  serve(listener);
}
