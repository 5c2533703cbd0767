/*
 * ryokan-guard enter SOCKET VMID GROUP... -- PROGRAM ARGUMENT...
 *
 * Executes the program of an HA guest if the guard permits it. The process joins the guest's cgroups before it asks for
 * permission. The guard can therefore kill it when heartbeats fail, even if it stalls right after receiving permission.
 */
#include "guard.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/un.h>
#include <unistd.h>

static int refuse(const char *what, const char *why) {
  fprintf(stderr, "ryokan-guard: %s: %s\n", what, why);
  return 1;
}

static bool join_group(const char *folder) {
  char path[512];
  if (snprintf(path, sizeof path, "%s/cgroup.procs", folder) >= (int)sizeof path)
    return false;
  int fd = open(path, O_WRONLY | O_CLOEXEC);
  if (fd < 0)
    return false;
  bool joined = write(fd, "0", 1) == 1;
  close(fd);
  return joined;
}

int enter(int argc, char **argv) {
  if (argc < 5)
    return refuse("enter", "too few arguments");
  const char *path = argv[0];
  const char *vmid = argv[1];
  int at = 2;
  for (; at < argc && strcmp(argv[at], "--") != 0; at++)
    if (!join_group(argv[at]))
      return refuse(argv[at], strerror(errno));
  if (at == 2 || at + 1 >= argc)
    return refuse("enter", "no control group or no program");

  struct sockaddr_un address = {.sun_family = AF_UNIX};
  struct timeval timeout = {.tv_sec = 3};
  if (strlen(path) >= sizeof address.sun_path)
    return refuse(path, "the path is too long");
  strcpy(address.sun_path, path);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
  if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) != 0)
    return refuse("this node is not protected, so no HA guest can start here", strerror(errno));
  setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout);
  dprintf(fd, "enter %s\n", vmid);
  char answer[256];
  ssize_t length = read(fd, answer, sizeof answer - 1);
  if (length <= 0)
    return refuse("the guard", "no answer");
  answer[length] = '\0';
  answer[strcspn(answer, "\n")] = '\0';
  if (strcmp(answer, "yes") != 0)
    return refuse("this HA guest may not start here now", answer);
  close(fd);
  execvp(argv[at + 1], argv + at + 1);
  return refuse(argv[at + 1], strerror(errno));
}
