/* Runs the heartbeat process and writes to it. */
#define _GNU_SOURCE
#include "state.h"

#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static int64_t heartbeat_since;

void kill_heartbeat(void) {
  if (heartbeat > 0)
    kill(heartbeat, SIGKILL);
}

/* Never blocks. If the pipe is full, the heartbeat process has stopped reading and is killed. */
void send_to_heartbeat(const char *line, size_t length) {
  if (to_heartbeat >= 0 && write(to_heartbeat, line, length) != (ssize_t)length)
    kill_heartbeat();
}

/* Sends a log line to the heartbeat process, which writes it to DATA/log/guard.log. */
__attribute__((format(printf, 1, 2))) void log_line(const char *format, ...) {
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

/* Sends all guests or, in phase FROZEN, those that need a proof. */
void send_guest_list(void) {
  static char line[LINE];
  size_t length = (size_t)sprintf(line, "%s", phase == FROZEN ? "frozen" : "guests");
  for (size_t at = 0; at < guest_count && length < sizeof line - 16; at++)
    if (phase != FROZEN || guests[at].needs_proof)
      length += (size_t)sprintf(line + length, " %u", guests[at].vmid);
  line[length++] = '\n';
  send_to_heartbeat(line, length);
}

void start_heartbeat(void) {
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
  if (phase == ALIVE || phase == FROZEN)
    send_guest_list();
}

void watch_heartbeat(void) {
  if (heartbeat > 0 && waitpid(heartbeat, nullptr, WNOHANG) == heartbeat) {
    apply_unread_limits();
    close(to_heartbeat);
    close(from_heartbeat.fd);
    to_heartbeat = from_heartbeat.fd = -1;
    heartbeat = 0;
  }
  /* Frozen guests must be adopted before a heartbeat decides their fate. */
  if (heartbeat <= 0 && has_guest_list && !is_ending && phase != STOPPING && now() - heartbeat_since > SECOND / 2)
    start_heartbeat();
}
