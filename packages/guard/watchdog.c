/*
 * Controls the watchdog, which resets the machine unless it is fed regularly. The watchdog is either a Linux device
 * (Documentation/watchdog/watchdog-api) or, in `./ryokan lab`, a socket served by an emulator. Each socket command is one byte.
 * The first byte is the timeout in seconds. After that, 0 feeds the watchdog, 'V' disarms it, and 'R' triggers a reset.
 */
#include "guard.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/watchdog.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

static const char *open_emulated(struct watchdog *watchdog, const char *path, int timeout) {
  struct sockaddr_un address = {.sun_family = AF_UNIX};
  if (strlen(path) >= sizeof address.sun_path)
    return "the path of its socket is too long";
  strcpy(address.sun_path, path);
  int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
  unsigned char first = (unsigned char)timeout;
  if (fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof address) != 0 || write(fd, &first, 1) != 1) {
    if (fd >= 0)
      close(fd);
    return "its socket does not answer";
  }
  watchdog->fd = fd;
  watchdog->emulated = true;
  watchdog->timeout = timeout;
  strcpy(watchdog->identity, "lab");
  return nullptr;
}

static const char *open_device(struct watchdog *watchdog, const char *path, int timeout) {
  int fd = open(path, O_WRONLY | O_CLOEXEC);
  if (fd < 0)
    return errno == EBUSY ? "another program has it open" : strerror(errno);
  /* Opening the device arms it. Every path below must either disarm it or leave it to be fed. */
  struct watchdog_info info = {0};
  int confirmed = timeout;
  int boot = 0;
  ioctl(fd, WDIOC_GETSUPPORT, &info);
  const char *problem = nullptr;
  if (ioctl(fd, WDIOC_SETTIMEOUT, &confirmed) != 0 || ioctl(fd, WDIOC_GETTIMEOUT, &confirmed) != 0)
    problem = "its timeout cannot be set";
  else if (confirmed > timeout)
    problem = "it does not accept so short a timeout";
  if (problem) {
    (void)!write(fd, "V", 1);
    close(fd);
    return problem;
  }
  if (ioctl(fd, WDIOC_GETBOOTSTATUS, &boot) == 0)
    watchdog->caused_boot = (boot & WDIOF_CARDRESET) != 0;
  watchdog->fd = fd;
  watchdog->emulated = false;
  watchdog->timeout = confirmed;
  snprintf(watchdog->identity, sizeof watchdog->identity, "%.32s", (const char *)info.identity);
  return nullptr;
}

const char *open_watchdog(struct watchdog *watchdog, const char *path, int timeout) {
  struct stat status;
  if (stat(path, &status) != 0)
    return strerror(errno);
  const char *problem = S_ISSOCK(status.st_mode)   ? open_emulated(watchdog, path, timeout)
                        : S_ISCHR(status.st_mode) ? open_device(watchdog, path, timeout)
                                                  : "it is no device";
  watchdog->open = problem == nullptr;
  return problem;
}

void feed_watchdog(struct watchdog *watchdog) {
  if (!watchdog->open)
    return;
  if (watchdog->emulated)
    (void)!send(watchdog->fd, "", 1, MSG_NOSIGNAL);
  else
    ioctl(watchdog->fd, WDIOC_KEEPALIVE, 0);
}

bool close_watchdog(struct watchdog *watchdog) {
  if (!watchdog->open)
    return true;
  bool disarmed = watchdog->emulated ? send(watchdog->fd, "V", 1, MSG_NOSIGNAL) == 1 : write(watchdog->fd, "V", 1) == 1;
  if (!disarmed)
    return false;
  close(watchdog->fd);
  watchdog->open = false;
  return true;
}

void reset_now(const struct watchdog *watchdog) {
  if (!watchdog->open)
    return;
  if (watchdog->emulated) {
    (void)!send(watchdog->fd, "R", 1, MSG_NOSIGNAL);
    return;
  }
  /* Reboot immediately through SysRq, without syncing or unmounting any disk. */
  int fd = open("/proc/sysrq-trigger", O_WRONLY | O_CLOEXEC);
  if (fd < 0)
    return;
  (void)!write(fd, "b", 1);
  close(fd);
}
