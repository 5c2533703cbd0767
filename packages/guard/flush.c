/* Writes out the page cache in a child process, because the call blocks for as long as any storage does. */
#define _GNU_SOURCE
#include "guard.h"

#include <sys/wait.h>
#include <unistd.h>

/* Exceeds every descriptor that the guard can have. */
#define MAX_DESCRIPTOR 64

static pid_t child;

void begin_flush(void) {
  child = fork();
  if (child != 0)
    return;
  /* A child that hangs must not keep the watchdog or the socket of a guard that has exited. */
  for (int fd = 0; fd < MAX_DESCRIPTOR; fd++)
    close(fd);
  sync();
  _exit(0);
}

enum flush poll_flush(void) {
  int status = 0;
  if (child <= 0)
    return FLUSH_NONE;
  if (waitpid(child, &status, WNOHANG) != child)
    return FLUSH_RUNNING;
  child = 0;
  return status == 0 ? FLUSH_DONE : FLUSH_NONE;
}
