/* Stops the packets that the kernel would still send on behalf of frozen guests. */
#define _GNU_SOURCE
#include "guard.h"

#include <errno.h>
#include <fcntl.h>
#include <net/if.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* Marks the devices that a guard has taken down, so that its successor finds them. A bridge port does not use this flag. */
#define UNPLUGGED IFF_NOARP

bool plug_guest(const char *kind, unsigned vmid, bool plugged) {
  /* Probing for names would not do: an ioctl on a missing device waits for modprobe, and thus for the disk. */
  struct if_nameindex *all = if_nameindex();
  if (!all)
    return false;
  char prefix[32];
  size_t length = (size_t)sprintf(prefix, "%s%ui", kind, vmid);
  int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
  bool done = true;
  for (struct if_nameindex *entry = all; entry->if_name; entry++) {
    if (strncmp(entry->if_name, prefix, length) != 0)
      continue;
    struct ifreq device = {0};
    strncpy(device.ifr_name, entry->if_name, IFNAMSIZ - 1);
    if (ioctl(fd, SIOCGIFFLAGS, &device) != 0) {
      done = done && errno == ENODEV;
      continue;
    }
    if (!(device.ifr_flags & (plugged ? UNPLUGGED : IFF_UP)))
      continue;
    device.ifr_flags = (short)((device.ifr_flags & ~(IFF_UP | UNPLUGGED)) | (plugged ? IFF_UP : UNPLUGGED));
    if (ioctl(fd, SIOCSIFFLAGS, &device) != 0 && errno != ENODEV)
      done = false;
  }
  close(fd);
  if_freenameindex(all);
  return done;
}

#define DROP_NFS "chain out { type filter hook output priority -400; tcp dport 2049 drop; };"

/* The first table outlives the guard. The second belongs to a running nft, which protects it from `nft flush ruleset`. */
static const char hold_rules[] = "table inet ryokan-hold { " DROP_NFS " }";
static const char owned_rules[] = "table inet ryokan-hold-owned { flags owner; " DROP_NFS " }\n";
static const char release_rules[] = "add table inet ryokan-hold; delete table inet ryokan-hold";

static pid_t start_nft(const char *argument, int input) {
  pid_t child = fork();
  if (child != 0)
    return child;
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  dup2(input, 0);
  int discard = open("/dev/null", O_WRONLY | O_CLOEXEC);
  dup2(discard, 1);
  dup2(discard, 2);
  execlp("nft", "nft", argument, (char *)nullptr);
  _exit(127);
}

static bool run_nft(const char *argument) {
  int status;
  pid_t child = start_nft(argument, 0);
  return child > 0 && waitpid(child, &status, 0) == child && status == 0;
}

bool is_nfs_held(void) { return run_nft("list table inet ryokan-hold"); }

void renew_hold(void) { run_nft(hold_rules); }

static void keep_owned_table(bool wanted) {
  static pid_t owner;
  static int input = -1;
  int ends[2];
  if (wanted && input < 0 && pipe2(ends, O_CLOEXEC) == 0) {
    input = ends[1];
    (void)!write(input, owned_rules, strlen(owned_rules));
    owner = start_nft("--interactive", ends[0]);
    close(ends[0]);
  } else if (!wanted && input >= 0) {
    if (owner > 0)
      kill(owner, SIGKILL);
    close(input);
    input = -1;
  }
  if (owner > 0 && waitpid(owner, nullptr, WNOHANG) == owner)
    owner = 0;
}

bool hold_nfs(bool wanted) {
  /* Only one nft runs at a time, so that a release cannot overtake a later hold. */
  static pid_t child;
  static bool requested, has_failed;
  static int64_t started_at;
  keep_owned_table(wanted);
  if (child > 0) {
    int status;
    if (waitpid(child, &status, WNOHANG) != child)
      return false;
    child = 0;
    has_failed = status != 0;
  }
  if (requested == wanted && (!has_failed || now() - started_at < SECOND))
    return !has_failed;
  requested = wanted;
  started_at = now();
  child = start_nft(wanted ? hold_rules : release_rules, 0);
  has_failed = child < 0;
  return false;
}
