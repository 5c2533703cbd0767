/*
 * Freezes and kills guests by cgroup, never by a stored PID, which the kernel may have reused for another process.
 *
 * With cgroup v2, a single write kills the whole group. With cgroup v1, the freezer prevents processes from forking while they are
 * being signaled. If a guest has no freezer (QEMU does not fork), SIGKILL is sent repeatedly until all processes have exited.
 */
#include "guard.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#define MAX_PARENTS 8
#define MAX_DEPTH 32

static const char *parents[MAX_PARENTS];
static size_t parent_count;

/* LXC puts a container's monitor process in a sibling cgroup, and a container that is starting uses a third cgroup. */
static const char *const suffixes[] = {"", "-monitor", "-start"};

bool add_group_parent(const char *folder) {
  if (parent_count == MAX_PARENTS)
    return false;
  parents[parent_count++] = folder;
  return true;
}

static bool write_word(int folder, const char *file, const char *word) {
  int fd = openat(folder, file, O_WRONLY | O_CLOEXEC);
  if (fd < 0)
    return false;
  bool written = write(fd, word, strlen(word)) > 0;
  close(fd);
  return written;
}

/* Returns the number of bytes read, or -1 if the file is missing or unreadable. */
static ssize_t read_file(int folder, const char *file, char *text, size_t size) {
  int fd = openat(folder, file, O_RDONLY | O_CLOEXEC);
  if (fd < 0)
    return -1;
  ssize_t length = read(fd, text, size - 1);
  close(fd);
  if (length >= 0)
    text[length] = '\0';
  return length;
}

/* Returns whether the cgroup has processes. If `kills` is set, also sends SIGKILL to each of them. */
static bool signal_members(int folder, bool kills) {
  char text[4096];
  int fd = openat(folder, "cgroup.procs", O_RDONLY | O_CLOEXEC);
  if (fd < 0)
    /* The cgroup may have just been removed. Any other error does not prove that it is empty. */
    return errno != ENOENT && errno != ENODEV;
  bool found = false;
  int pid = 0;
  bool inside = false;
  for (;;) {
    ssize_t length = read(fd, text, sizeof text);
    if (length < 0)
      found = found || errno != ENODEV;
    if (length <= 0)
      break;
    found = true;
    for (ssize_t at = 0; at < length; at++) {
      if (text[at] >= '0' && text[at] <= '9') {
        pid = pid * 10 + (text[at] - '0');
        inside = true;
        continue;
      }
      /* Processes outside this PID namespace are listed as 0. */
      if (kills && inside && pid > 1)
        kill(pid, SIGKILL);
      pid = 0;
      inside = false;
    }
  }
  close(fd);
  return found;
}

/* Like `signal_members`, but recursive, because containers create nested cgroups. Closes `folder`. */
static bool signal_tree(int folder, bool kills, int depth) {
  bool found = signal_members(folder, kills);
  DIR *entries = fdopendir(folder);
  if (!entries) {
    close(folder);
    return true;
  }
  for (struct dirent *entry; (entry = readdir(entries));) {
    if (entry->d_type != DT_DIR || entry->d_name[0] == '.')
      continue;
    int below = openat(dirfd(entries), entry->d_name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (below < 0)
      found = found || errno != ENOENT;
    else if (depth == MAX_DEPTH)
      found = true, close(below);
    else if (signal_tree(below, kills, depth + 1))
      found = true;
  }
  closedir(entries);
  return found;
}

/* Returns whether the cgroup has processes. If `kills` is set, also kills them. */
static bool visit_group(const char *parent, unsigned vmid, const char *suffix, bool kills) {
  char path[512];
  char events[256];
  if (snprintf(path, sizeof path, "%s/%u%s", parent, vmid, suffix) >= (int)sizeof path)
    return true;
  int folder = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  if (folder < 0)
    return errno != ENOENT;
  if (read_file(folder, "cgroup.events", events, sizeof events) > 0) {
    if (kills)
      write_word(folder, "cgroup.kill", "1");
    bool populated = !strstr(events, "populated 0");
    if (kills && read_file(folder, "cgroup.events", events, sizeof events) > 0)
      populated = !strstr(events, "populated 0");
    /* cgroup.kill requires Linux 5.14. */
    if (kills && populated && faccessat(folder, "cgroup.kill", F_OK, 0) != 0)
      return signal_tree(folder, true, 0);
    close(folder);
    return populated;
  }
  if (!kills)
    return signal_tree(folder, false, 0);
  int frozen = dup(folder);
  bool has_freezer = frozen >= 0 && write_word(frozen, "freezer.state", "FROZEN");
  bool populated = signal_tree(folder, true, 0);
  if (has_freezer) {
    write_word(frozen, "ns/freezer.state", "THAWED");
    write_word(frozen, "freezer.state", "THAWED");
  }
  if (frozen >= 0)
    close(frozen);
  return populated;
}

static bool visit_guest(unsigned vmid, bool kills) {
  bool found = parent_count == 0;
  for (size_t parent = 0; parent < parent_count; parent++)
    for (size_t suffix = 0; suffix < sizeof suffixes / sizeof *suffixes; suffix++)
      if (visit_group(parents[parent], vmid, suffixes[suffix], kills))
        found = true;
  return found;
}

bool kill_guest(unsigned vmid) { return !visit_guest(vmid, true); }

bool guest_has_processes(unsigned vmid) { return visit_guest(vmid, false); }

/* ---- freezing ---- */

static int open_group(const char *parent, unsigned vmid, const char *suffix) {
  char path[512];
  snprintf(path, sizeof path, "%s/%u%s", parent, vmid, suffix);
  return open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
}

/* Calls `act` for the guest's cgroup with this suffix, in one hierarchy after the other, until it returns true. */
static bool any_group(unsigned vmid, const char *suffix, bool (*act)(int folder)) {
  bool done = false;
  for (size_t parent = 0; parent < parent_count && !done; parent++) {
    int folder = open_group(parents[parent], vmid, suffix);
    if (folder < 0)
      continue;
    done = act(folder);
    close(folder);
  }
  return done;
}

static bool exists(int folder) { return folder >= 0; }

static bool is_populated(int folder) { return signal_members(folder, false); }

static bool freeze_group(int folder) {
  return write_word(folder, "cgroup.freeze", "1") || write_word(folder, "freezer.state", "FROZEN");
}

static bool thaw_group(int folder) {
  return write_word(folder, "cgroup.freeze", "0") || write_word(folder, "freezer.state", "THAWED");
}

static bool is_group_frozen(int folder) {
  char text[8];
  return (read_file(folder, "cgroup.freeze", text, sizeof text) > 0 ||
          read_file(folder, "freezer.self_freezing", text, sizeof text) > 0) &&
         text[0] == '1';
}

/* Returns for how many threads of a cgroup v1 `act` has returned true, or -1 if they cannot be listed. */
static int count_threads(int folder, bool (*act)(int thread)) {
  int fd = openat(folder, "tasks", O_RDONLY | O_CLOEXEC);
  FILE *threads = fd < 0 ? nullptr : fdopen(fd, "r");
  if (!threads)
    return -1;
  int count = 0;
  for (int thread; fscanf(threads, "%d", &thread) == 1;)
    count += act(thread);
  if (ferror(threads))
    count = -1;
  fclose(threads);
  return count;
}

/* A signal for the whole process could go to a thread that is blocked in I/O, while the others run on. */
static bool fails_to_stop(int thread) { return syscall(SYS_tkill, thread, SIGSTOP) != 0 && errno != ESRCH; }

static bool continue_thread(int thread) { return syscall(SYS_tkill, thread, SIGCONT) == 0; }

static bool is_thread_stopped(int thread) {
  char text[256], path[64];
  snprintf(path, sizeof path, "/proc/%d/status", thread);
  return read_file(AT_FDCWD, path, text, sizeof text) > 0 && strstr(text, "State:\tT");
}

/* The second pass catches a process that was forked during the first. */
static bool stop_threads(int folder) {
  return count_threads(folder, fails_to_stop) == 0 && count_threads(folder, fails_to_stop) == 0;
}

static bool continue_threads(int folder) { return count_threads(folder, continue_thread) > 0; }

static bool is_stopped(int folder) { return count_threads(folder, is_thread_stopped) > 0; }

/* A container is frozen in its inner cgroup, because backups, snapshots and `pct resume` thaw the outer one. */
static const char inner[] = "/ns";

bool freeze_guest(unsigned vmid) {
  /* A container that is starting still moves between cgroups. */
  if (any_group(vmid, "-start", is_populated))
    return false;
  if (any_group(vmid, inner, exists))
    return any_group(vmid, inner, freeze_group) && any_group(vmid, "-monitor", freeze_group) && plug_guest("veth", vmid, false);
  if (any_group(vmid, "-monitor", is_populated))
    return false;
  /* With cgroup v1, a VM has no freezer. */
  return any_group(vmid, "", freeze_group) || any_group(vmid, "", stop_threads);
}

static void thaw_processes(unsigned vmid) {
  any_group(vmid, "-monitor", thaw_group);
  if (any_group(vmid, inner, exists))
    any_group(vmid, inner, thaw_group);
  else if (!any_group(vmid, "", thaw_group))
    any_group(vmid, "", continue_threads);
}

void thaw_guest(unsigned vmid) {
  if (any_group(vmid, inner, exists))
    plug_guest("veth", vmid, true);
  else
    plug_guest("tap", vmid, true);
  thaw_processes(vmid);
}

bool thaw_unplugged(unsigned vmid) {
  if (!plug_guest("veth", vmid, false) || !plug_guest("tap", vmid, false))
    return false;
  thaw_processes(vmid);
  return true;
}

bool guest_is_frozen(unsigned vmid) {
  if (any_group(vmid, inner, exists))
    return any_group(vmid, inner, is_group_frozen);
  return any_group(vmid, "", is_group_frozen) || any_group(vmid, "", is_stopped);
}
