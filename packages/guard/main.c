/*
 * The guard of a node with HA guests. It starts the process that writes the node's heartbeats (packages/server/src/bin/heartbeat.ts)
 * and hears from it when each successful one was sent. While the last one is younger than the deadline, it feeds the watchdog. After
 * that it kills the HA guests, and goes on feeding only when the kernel says that all of them are gone: other nodes
 * start them as soon as the watchdog must have fired.
 *
 * It opens no file but those of the kernel, waits for nobody, and has all of its memory locked.
 *
 * ryokan-guard serve SOCKET WATCHDOG DEADLINE-MS WATCHDOG-SECONDS GROUP... -- HEARTBEAT-PROGRAM ARGUMENT...
 * ryokan-guard enter ...: see enter.c
 * ryokan-guard test WATCHDOG SECONDS: starts the watchdog and never feeds it, so that it has to reset this machine
 *
 * Requests on the socket, a line each (packages/server/src/cluster/fencing/guard.ts):
 *   guests 100 101!      the HA guests of the cluster; `!`: killing is not enough, the node has to be reset
 *   enter 100            may this guest start here?
 *   status               a line of JSON
 *   end fenced|open      ends the guard. fenced: no HA guest runs here, and others may have them at once; open: HA is off, and
 *                        guests go on running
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

#define MOST_GUESTS 8192
#define LINE 131072
#define MOST_CLIENTS 8
#define FEED_EVERY SECOND
/* Between two looks at processes that are being killed. */
#define KILL_EVERY (20 * MILLISECOND)
/* For the last word of the heartbeat process. */
#define FAREWELL (4 * SECOND)

/*
 * WAITING: no heartbeat yet, and the watchdog does not run.
 * ALIVE: heartbeats succeed, HA guests may run.
 * KILLING: some HA guest may still have a process.
 * IDLE: none has, and none may start before the next heartbeat.
 */
enum phase { WAITING, ALIVE, KILLING, IDLE };
static const char *const phase_names[] = {"waiting", "alive", "killing", "idle"};

struct guest {
  unsigned vmid;
  bool needs_reset;
  bool doomed;
};

struct stream {
  int fd;
  size_t length;
  char text[LINE];
};

static enum phase phase = WAITING;
static struct guest guests[MOST_GUESTS];
static size_t guest_count;
/* The daemon has said which guests there are. */
static bool is_listed;
static struct watchdog watchdog;
static const char *watchdog_path;
static const char *watchdog_problem = "";
static int watchdog_timeout;
static int64_t deadline;
/* When the last successful heartbeat was sent. */
static int64_t last_sent;
/* Heartbeats sent before this do not count: HA guests were killed since, or the machine slept. */
static int64_t not_before;
static int64_t last_fed;
/* From then on the machine must not run any longer if an HA guest does. */
static int64_t reset_at;
/* Guests whose writes the host may still hold were killed: only a reset ends those. */
static bool must_reset;
static bool is_realtime;
static bool is_locked;

static char **heartbeat_command;
static pid_t heartbeat;
static int to_heartbeat = -1;
static struct stream from_heartbeat = {.fd = -1};
static int64_t heartbeat_since;

static struct stream clients[MOST_CLIENTS];
/* The client that waits for the end, and until when. */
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

/* ---- the heartbeat process ---- */

static void end_heartbeat(void) {
  if (heartbeat > 0)
    kill(heartbeat, SIGKILL);
}

/* A line that does not fit into the pipe at once means that nobody reads there. */
static void tell_heartbeat(const char *line, size_t length) {
  if (to_heartbeat >= 0 && write(to_heartbeat, line, length) != (ssize_t)length)
    end_heartbeat();
}

/* The heartbeat process writes it to DATA/log/guard.log. */
__attribute__((format(printf, 1, 2))) static void note(const char *format, ...) {
  char line[512] = "log ";
  va_list values;
  va_start(values, format);
  int length = vsnprintf(line + 4, sizeof line - 5, format, values);
  va_end(values);
  if (length > (int)sizeof line - 6)
    length = sizeof line - 6;
  line[4 + length] = '\n';
  tell_heartbeat(line, (size_t)length + 5);
}

static void tell_guests(void) {
  static char line[LINE];
  size_t length = (size_t)sprintf(line, "guests");
  for (size_t at = 0; at < guest_count && length < sizeof line - 16; at++)
    length += (size_t)sprintf(line + length, " %u", guests[at].vmid);
  line[length++] = '\n';
  tell_heartbeat(line, length);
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
    /* Heartbeats without a guard would promise what nobody keeps. */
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
    tell_guests();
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
  if (known || guest_count == MOST_GUESTS)
    return known;
  guests[guest_count] = (struct guest){.vmid = vmid};
  return &guests[guest_count++];
}

/* Calls `visit` for each number of a list such as ` 100 101!`. */
static void each_number(char *list, void (*visit)(unsigned vmid, bool marked)) {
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

static void doom_guest(unsigned vmid, bool marked) {
  (void)marked;
  struct guest *guest = add_guest(vmid);
  if (guest)
    guest->doomed = true;
}

static bool any_doomed(void) {
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].doomed)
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
    guests[at].doomed = true;
    if (!guest_has_processes(guests[at].vmid))
      continue;
    running++;
    must_reset = must_reset || guests[at].needs_reset;
  }
  /* Too late for killing: others may run them already. */
  if (running > 0 && now() >= reset_at)
    reset_now(&watchdog);
  note("%s: killing %zu HA guests%s", reason, running, must_reset ? ", and the watchdog resets this node" : "");
}

static void go_on_killing(void) {
  bool gone = true;
  for (size_t at = 0; at < guest_count; at++)
    if (guests[at].doomed && !kill_guest(guests[at].vmid))
      gone = false;
  if (phase == KILLING && (!gone || must_reset)) {
    if (now() >= reset_at)
      reset_now(&watchdog);
    return;
  }
  if (!gone)
    return;
  for (size_t at = 0; at < guest_count; at++)
    guests[at].doomed = false;
  if (phase == KILLING) {
    phase = IDLE;
    not_before = now();
    note("no HA guest has a process any more");
  }
  tell_heartbeat("gone\n", 5);
}

/* ---- what is heard ---- */

static void become_alive(void) {
  if (!watchdog.open) {
    const char *problem = open_watchdog(&watchdog, watchdog_path, watchdog_timeout);
    if (problem) {
      if (strcmp(problem, watchdog_problem) != 0)
        note("watchdog %s: %s", watchdog_path, problem);
      watchdog_problem = problem;
      return;
    }
    watchdog_problem = "";
    note("watchdog '%s' resets this node after %d s%s", watchdog.identity, watchdog.timeout,
         watchdog.caused_boot ? "; it has done so the last time" : "");
  }
  phase = ALIVE;
  last_fed = 0;
  tell_guests();
  note("heartbeats succeed: HA guests may run here");
}

/* `sent`: on CLOCK_MONOTONIC, as Node.js has it. */
static void hear_heartbeat(int64_t sent) {
  int64_t time = now();
  sent += time_asleep();
  if (sent > time || sent <= not_before || time - sent >= deadline)
    return;
  if (sent > last_sent)
    last_sent = sent;
  if ((phase == WAITING || phase == IDLE) && is_listed && !any_doomed())
    become_alive();
}

static void hear_heartbeat_process(char *line) {
  if (strncmp(line, "sent ", 5) == 0)
    hear_heartbeat(strtoll(line + 5, NULL, 10));
  else if (strncmp(line, "fenced", 6) == 0) {
    /* Others may have these guests by now. */
    each_number(line + 6, doom_guest);
    if (phase == ALIVE)
      begin_killing("this node was fenced", now() + watchdog.timeout * SECOND);
    else if (!any_doomed())
      tell_heartbeat("gone\n", 5);
  } else if (strcmp(line, "ended") == 0)
    ending_until = 0;
}

static void answer(struct stream *client, const char *format, ...) __attribute__((format(printf, 2, 3)));

static void hang_up(struct stream *client) {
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
  hang_up(client);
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
  ending_until = now() + FAREWELL;
  const char *line = open ? "end open\n" : "end fenced\n";
  tell_heartbeat(line, strlen(line));
}

/* Without its last word the guard ends only when nothing is left to guard. */
static void finish_end(bool told) {
  struct stream *client = &clients[ending_client];
  if (!told && (ends_open || any_running())) {
    is_ending = false;
    answer(client, "the cluster does not answer\n");
    return;
  }
  close_watchdog(&watchdog);
  answer(client, "ended\n");
  end_heartbeat();
  exit(0);
}

static void hear_client(struct stream *client, char *line) {
  if (strncmp(line, "guests", 6) == 0) {
    /* Those that are being killed stay until they are gone. */
    size_t kept = 0;
    for (size_t at = 0; at < guest_count; at++)
      if (guests[at].doomed)
        guests[kept++] = guests[at];
    guest_count = kept;
    each_number(line + 6, list_guest);
    is_listed = true;
    if (phase == ALIVE)
      tell_guests();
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

/* Takes what has arrived. False: the other side has closed, or sends nonsense. */
static bool receive(struct stream *stream) {
  ssize_t length = read(stream->fd, stream->text + stream->length, sizeof stream->text - 1 - stream->length);
  if (length < 0)
    return errno == EAGAIN || errno == EINTR;
  stream->length += (size_t)length;
  return length > 0 && stream->length < sizeof stream->text - 1;
}

/* The next whole line, NULL when there is none; `stream->length` then counts what is left. */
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
  for (size_t at = 0; fd >= 0 && at < MOST_CLIENTS; at++)
    if (clients[at].fd < 0) {
      clients[at].fd = fd;
      clients[at].length = 0;
      return;
    }
  if (fd >= 0)
    close(fd);
}

/* ---- time ---- */

static void look_at_time(void) {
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
  if (any_doomed() || phase == KILLING)
    go_on_killing();
  int64_t time = now();
  if ((phase == ALIVE || phase == IDLE) && time - last_fed >= FEED_EVERY) {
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

/* Milliseconds until the clock alone calls for something. */
static int patience(void) {
  int64_t time = now();
  if (phase == KILLING || any_doomed())
    return KILL_EVERY / MILLISECOND;
  int64_t next = phase == WAITING ? time + SECOND / 2 : last_fed + FEED_EVERY;
  if (phase == ALIVE && last_sent + deadline < next)
    next = last_sent + deadline;
  if (is_ending && ending_until < next)
    next = ending_until;
  /* Rounded up, so that it does not wake a moment too early. */
  return next <= time ? 0 : (int)((next - time) / MILLISECOND) + 1;
}

static void serve(int listener) {
  static char line[LINE];
  struct pollfd polled[MOST_CLIENTS + 2];
  for (;;) {
    watch_heartbeat();
    look_at_time();
    polled[0] = (struct pollfd){.fd = listener, .events = POLLIN};
    polled[1] = (struct pollfd){.fd = from_heartbeat.fd, .events = POLLIN};
    for (size_t at = 0; at < MOST_CLIENTS; at++)
      polled[at + 2] = (struct pollfd){.fd = (int)at == ending_client && is_ending ? -1 : clients[at].fd, .events = POLLIN};
    if (poll(polled, MOST_CLIENTS + 2, patience()) <= 0)
      continue;
    /* The clock first: nobody is admitted after the deadline. */
    look_at_time();
    if (polled[1].revents) {
      if (!receive(&from_heartbeat))
        end_heartbeat();
      while (next_line(&from_heartbeat, line))
        hear_heartbeat_process(line);
    }
    for (size_t at = 0; at < MOST_CLIENTS; at++) {
      if (!polled[at + 2].revents || clients[at].fd < 0)
        continue;
      bool open = receive(&clients[at]);
      if (next_line(&clients[at], line))
        hear_client(&clients[at], line);
      else if (!open)
        hang_up(&clients[at]);
    }
    if (polled[0].revents)
      accept_client(listener);
  }
}

/* ---- start ---- */

static int listen_at(const char *path) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  if (strlen(path) >= sizeof address.sun_path)
    return -1;
  strcpy(address.sun_path, path);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  unlink(path);
  umask(077);
  if (fd < 0 || bind(fd, (struct sockaddr *)&address, sizeof address) != 0 || listen(fd, MOST_CLIENTS) != 0)
    return -1;
  return fd;
}

/* It must run when nothing else does. What is refused is reported in the status. */
static void take_precedence(void) {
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

int main(int count, char **words) {
  if (count > 1 && strcmp(words[1], "enter") == 0)
    return enter(count - 2, words + 2);
  if (count == 4 && strcmp(words[1], "test") == 0)
    return test(words[2], atoi(words[3]));
  if (count < 9 || strcmp(words[1], "serve") != 0)
    return usage();
  watchdog_path = words[3];
  deadline = atoll(words[4]) * MILLISECOND;
  watchdog_timeout = atoi(words[5]);
  int at = 6;
  for (; at < count && strcmp(words[at], "--") != 0; at++)
    if (!add_group_parent(words[at]))
      return usage();
  heartbeat_command = words + at + 1;
  if (at == 6 || at + 1 >= count || deadline <= 0 || watchdog_timeout <= 0)
    return usage();
  /* At a shutdown everybody gets SIGTERM; the guard stays until it is told to end, or is killed. */
  for (int number = 1; number <= SIGTERM; number++)
    if (number == SIGHUP || number == SIGINT || number == SIGPIPE || number == SIGTERM)
      signal(number, SIG_IGN);
  for (size_t client = 0; client < MOST_CLIENTS; client++)
    clients[client].fd = -1;
  int listener = listen_at(words[2]);
  if (listener < 0) {
    perror("ryokan-guard: socket");
    return 1;
  }
  take_precedence();
  serve(listener);
}
