/*
 * Starts a process of a VM in new PID, mount and IPC namespaces, with a root file system that has only what it is given.
 * See docs/decisions/0006-confined-vms.md.
 *
 * bubblewrap cannot do this job: it switches users only inside a user namespace, cannot add a mount later, and reports
 * the PID of its init process instead of the program's.
 */
#include "helper.h"

#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

/* Writes the PID that the process has on the node. The node's /proc must still be mounted. */
static void report_pid(int report) {
  char line[32];
  ssize_t length = readlink("/proc/self", line, sizeof line - 1);
  if (length <= 0)
    fail("/proc/self");
  line[length++] = '\n';
  if (write(report, line, length) != length)
    fail("reporting the PID");
  close(report);
}

/* Replaces the node's file systems with an empty tmpfs. /sys only serves as a directory that is known to exist. */
static void enter_empty_root(void) {
  if (mount("confined", "/sys", "tmpfs", MS_NOSUID, "mode=755,size=1m") != 0 || chdir("/sys") != 0)
    fail("mounting the root");
  /* The kernel refuses a new /proc if parts of the node's are masked. QEMU runs without one. */
  if (mkdir("proc", 0555) != 0 ||
      (mount("proc", "proc", "proc", MS_NOSUID | MS_NODEV | MS_NOEXEC, "hidepid=2") != 0 && errno != EPERM))
    fail("mounting /proc");
  if (syscall(SYS_pivot_root, ".", ".") != 0 || umount2(".", MNT_DETACH) != 0 || chdir("/") != 0)
    fail("pivot_root");
}

/*
 * Abstract Unix sockets belong to the network namespace, which a VM shares with the node. Landlock hides them from Linux
 * 6.12 on. The structure is declared here, because older headers lack its last member.
 */
static void hide_abstract_sockets(void) {
  const struct {
    uint64_t files, network, scopes;
  } rules = {.scopes = 1 /* LANDLOCK_SCOPE_ABSTRACT_UNIX_SOCKET */};
  int ruleset = syscall(SYS_landlock_create_ruleset, &rules, sizeof rules, 0);
  if (ruleset < 0)
    return;
  if (syscall(SYS_landlock_restrict_self, ruleset, 0) != 0)
    fail("landlock_restrict_self");
  close(ruleset);
}

[[noreturn]] static void run_program(uid_t uid, gid_t gid, gid_t vm_group, char **words) {
  setsid();
  if (unshare(CLONE_NEWNS | CLONE_NEWIPC) != 0 || mount(nullptr, "/", nullptr, MS_REC | MS_PRIVATE, nullptr) != 0)
    fail("creating the namespaces");
  struct entry *entries = open_entries(&words, uid);
  mode_t mask = umask(022);
  enter_empty_root();
  attach_entries(entries);
  umask(mask);
  if (setgroups(1, &vm_group) != 0 || setresgid(gid, gid, gid) != 0 || setresuid(uid, uid, uid) != 0 ||
      prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0)
    fail("dropping privileges");
  hide_abstract_sockets();
  execvp(words[0], words);
  fail("%s", words[0]);
}

/*
 * The program is not PID 1 itself, because the kernel would discard the signals that it does not handle. This process
 * keeps only `report` open, so the caller sees the exit. Its own exit kills whatever the program has left behind.
 */
[[noreturn]] static void run_init(pid_t program, int report, char **words) {
  close_range(0, report - 1, 0);
  close_range(report + 1, ~0U, 0);
  /* Whoever searches the process list for the program must not find this process. */
  for (; *words; words++)
    memset(*words, 0, strlen(*words));
  prctl(PR_SET_NAME, "ryokan-vm-init");
  while (wait(nullptr) != program) {
  }
  _exit(0);
}

/* `words` are UID GID VM-GROUP REPORT-FD ENTRY... -- PROGRAM ARGUMENT... */
int confine(char **words) {
  int report = atoi(words[3]);
  if (unshare(CLONE_NEWPID) != 0)
    fail("creating a PID namespace");
  pid_t init = fork();
  if (init < 0)
    fail("fork");
  if (init > 0)
    return 0;
  pid_t program = fork();
  if (program < 0)
    fail("fork");
  if (program > 0)
    run_init(program, report, words);
  report_pid(report);
  run_program(atol(words[0]), atol(words[1]), atol(words[2]), words + 4);
}
