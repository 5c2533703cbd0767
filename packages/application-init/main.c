/*
 * ryokan-init SETTINGS: the first process of an application container. It prepares what LXC cannot, and then
 * replaces itself with the program, which therefore runs as PID 1. LXC has no quoting for arguments, and ignores
 * supplementary groups in an unprivileged container.
 *
 * It runs inside the container, with no more privileges than the container's root. Its errors go to the console,
 * and so to the application's log. The exit codes are those of `docker run`.
 *
 * ryokan-init SETTINGS COMMAND... starts the init of a system container, and only adds the variables.
 *
 * SETTINGS is a file of NUL-terminated entries, whose first byte is their kind:
 *   a argument   e variable   u user ID   g group ID   s supplementary group ID   c working directory
 *   d directory to create     w file that becomes non-empty with a DHCP lease     k sysctl, as PATH=VALUE
 *   i file for standard input   h lease file with the address of the host name
 */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <grp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <termios.h>
#include <unistd.h>

enum { SETUP_FAILED = 125, NOT_EXECUTABLE = 126, NOT_FOUND = 127 };
enum { LEASE_POLL_MS = 5, LEASE_TIMEOUT_MS = 10000 };

[[noreturn]] static void fail(int code, const char *action, const char *object) {
  fprintf(stderr, "ryokan-init: cannot %s '%s': %s\n", action, object, strerror(errno));
  exit(code);
}

static char *read_settings(const char *path, size_t *size) {
  struct stat status;
  FILE *file = fopen(path, "re");
  if (!file || fstat(fileno(file), &status) < 0)
    fail(SETUP_FAILED, "open", path);
  *size = status.st_size;
  char *text = calloc(*size + 1, 1);
  if (!text || fread(text, 1, *size, file) != *size)
    fail(SETUP_FAILED, "read", path);
  fclose(file);
  return text;
}

/* Ignores errors: a missing working directory is reported by chdir, and a missing volume by the program. */
static void make_directories(char *path) {
  for (char *slash = strchr(path, '/'); slash; slash = strchr(slash + 1, '/')) {
    *slash = '\0';
    mkdir(path, 0755);
    *slash = '/';
  }
  mkdir(path, 0755);
}

/* Ignores errors, because the program may not need the setting. */
static void set_sysctl(char *setting) {
  char *value = strchr(setting, '=');
  if (!value)
    return;
  *value++ = '\0';
  FILE *file = fopen(setting, "we");
  if (!file)
    return;
  fputs(value, file);
  fclose(file);
}

/* All devices share one timeout. The program starts without an address rather than never. */
static void wait_for_lease(const char *path) {
  static int waited_ms;
  struct stat status;
  for (; stat(path, &status) < 0 || status.st_size == 0; waited_ms += LEASE_POLL_MS) {
    if (waited_ms >= LEASE_TIMEOUT_MS) {
      fputs("ryokan-init: no DHCP server has answered yet; starting the program without an address\n", stderr);
      return;
    }
    usleep(LEASE_POLL_MS * 1000);
  }
}

/*
 * Replaces the placeholder address that the node has written into its section of /etc/hosts. Servers that listen on
 * their host name, or announce it to their peers, would otherwise use the loopback device. Ignores errors.
 */
static void set_host_address(const char *lease_path) {
  static const char begin[] = "# --- BEGIN PVE ---", end[] = "# --- END PVE ---", placeholder[] = "\n127.0.1.1 ";
  static char hosts[1 << 16];
  char address[16];
  FILE *lease = fopen(lease_path, "re");
  if (!lease || fscanf(lease, "%15[0-9.]", address) != 1 || access("/etc/.pve-ignore.hosts", F_OK) == 0)
    return;
  int file = open("/etc/hosts", O_RDWR | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
  ssize_t size = read(file, hosts, sizeof hosts);
  if (size < 0 || size == sizeof hosts)
    return;
  char *section = strstr(hosts, begin);
  char *line = section ? strstr(section, placeholder) : nullptr;
  if (!line || !strstr(line, end) || lseek(file, line - hosts, SEEK_SET) < 0)
    return;
  /* The padding keeps the file from getting shorter. */
  dprintf(file, "\n%-9s %s", address, line + strlen(placeholder));
}

/* Console input must neither appear in the log nor suspend the output (Ctrl-S). */
static void redirect_input(const char *path) {
  struct termios console;
  if (tcgetattr(STDIN_FILENO, &console) == 0) {
    console.c_lflag &= ~ECHO;
    console.c_iflag &= ~IXON;
    tcsetattr(STDIN_FILENO, TCSANOW, &console);
  }
  int file = open(path, O_RDONLY | O_CLOEXEC);
  if (file < 0 || dup2(file, STDIN_FILENO) < 0)
    fail(SETUP_FAILED, "open", path);
}

/* The console has no size until a user opens it, and progress bars compute negative widths from that. */
static void set_default_console_size(void) {
  struct winsize size;
  if (ioctl(STDOUT_FILENO, TIOCGWINSZ, &size) == 0 && size.ws_col == 0)
    ioctl(STDOUT_FILENO, TIOCSWINSZ, &(struct winsize){.ws_row = 24, .ws_col = 80});
}

[[noreturn]] static void run(char **command) {
  execvp(command[0], command);
  fail(errno == ENOENT ? NOT_FOUND : NOT_EXECUTABLE, "run", command[0]);
}

/* Keeps the variables that LXC has set, such as container_ttys. */
[[noreturn]] static void run_init(char *settings, size_t size, char **command) {
  for (char *entry = settings; entry < settings + size; entry += strlen(entry) + 1)
    if (*entry == 'e' && putenv(entry + 1) != 0)
      fail(SETUP_FAILED, "set the variables of", command[0]);
  run(command);
}

int main(int count, char **arguments) {
  if (count < 2) {
    fputs("ryokan-init: started by Ryokan in a container; see packages/application-init/main.c\n", stderr);
    return SETUP_FAILED;
  }
  size_t size, argument_count = 0, variable_count = 0, group_count = 0;
  char *settings = read_settings(arguments[1], &size);
  if (count > 2)
    run_init(settings, size, arguments + 2);
  char **command = calloc(size + 1, sizeof *command), **variables = calloc(size + 1, sizeof *variables);
  gid_t *groups = calloc(size + 1, sizeof *groups);
  if (!command || !variables || !groups)
    fail(SETUP_FAILED, "load", arguments[1]);
  const char *user = "0", *group = "0", *directory = "/";
  umask(022);
  set_default_console_size();
  for (char *entry = settings, *next; entry < settings + size; entry = next) {
    next = entry + strlen(entry) + 1;
    char *value = entry + 1;
    switch (*entry) {
    case 'a': command[argument_count++] = value; break;
    case 'e': variables[variable_count++] = value; break;
    case 'u': user = value; break;
    case 'g': group = value; break;
    case 's': groups[group_count++] = strtoul(value, nullptr, 10); break;
    case 'c': directory = value; break;
    case 'd': make_directories(value); break;
    case 'k': set_sysctl(value); break;
    case 'w': wait_for_lease(value); break;
    case 'h': set_host_address(value); break;
    case 'i': redirect_input(value); break;
    }
  }
  if (!command[0]) {
    errno = EINVAL;
    fail(SETUP_FAILED, "find a command in", arguments[1]);
  }
  uid_t uid = strtoul(user, nullptr, 10);
  if (chdir(directory) < 0)
    fail(SETUP_FAILED, "enter the working directory", directory);
  /* Images link their log files to /dev/stdout, which the program then opens as its own user. */
  if (uid != 0 && fchown(STDOUT_FILENO, uid, -1) < 0)
    fail(SETUP_FAILED, "give the console to the user", user);
  if (setgroups(group_count, groups) < 0 || setgid(strtoul(group, nullptr, 10)) < 0)
    fail(SETUP_FAILED, "switch to the groups of user", user);
  if (setuid(uid) < 0)
    fail(SETUP_FAILED, "switch to the user", user);
  /* A change of user clears the signal that ends the container together with its LXC monitor. */
  prctl(PR_SET_PDEATHSIG, SIGKILL);
  /* execvp searches the PATH of `environ`. */
  environ = variables;
  run(command);
}
