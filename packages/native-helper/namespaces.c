/* Enters the namespaces of other processes. Every function exits the program on failure. */
#include "helper.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

/* Reads the host's /proc, so it must be called before the mount namespace changes. */
int open_namespace(const char *pid, const char *kind) {
  char path[64];
  snprintf(path, sizeof path, "/proc/%s/ns/%s", pid, kind);
  int namespace = open(path, O_RDONLY | O_CLOEXEC);
  if (namespace < 0)
    fail("the container has ended");
  return namespace;
}

/* Reads the host's /proc, so it must be called before the mount namespace changes. */
bool is_own_namespace(int namespace, const char *kind) {
  int own_namespace = open_namespace("self", kind);
  struct stat own, other;
  if (fstat(own_namespace, &own) != 0 || fstat(namespace, &other) != 0)
    fail("fstat");
  close(own_namespace);
  return own.st_ino == other.st_ino;
}

void enter_mount_namespace(int namespace) {
  if (setns(namespace, CLONE_NEWNS) != 0)
    fail("setns");
}

/* Enters a user namespace and accesses files as its root user from then on. */
void become_root_of(int user_namespace) {
  if (setns(user_namespace, CLONE_NEWUSER) != 0)
    fail("setns");
  const gid_t root_group = 0;
  /* A user namespace may forbid setgroups(2), see user_namespaces(7). */
  if (setgroups(1, &root_group) != 0 && errno != EPERM)
    fail("setgroups");
  if (setegid(0) != 0 || seteuid(0) != 0)
    fail("cannot become the container's root user");
}
