/*
 * Applies the address, gateway and DNS servers of a lease, which udhcpc passes in environment variables. Runs in the
 * container's network namespace but sees the host's file system. RYOKAN_INIT is the PID of the container's init process. If
 * it is not set, the DNS servers of the lease are ignored. The file RYOKAN_LEASED, if set, gets the address once the lease
 * has been applied.
 */
#include "helper.h"

#include <fcntl.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#define DIGITS "0123456789"
#define LETTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define IP(...) run((char *[]){"ip", "-4", __VA_ARGS__, nullptr})

/* Ignores the exit status, so that the rest of a lease is applied even if one step fails. */
static void run(char **command) {
  pid_t child;
  if (posix_spawnp(&child, command[0], nullptr, nullptr, command, environ) == 0)
    waitpid(child, nullptr, 0);
}

/* Returns a copy of an environment variable, or an empty string if it is not set. */
static char *variable(const char *name) {
  const char *value = getenv(name);
  char *copy = strdup(value ? value : "");
  if (!copy)
    fail("strdup");
  return copy;
}

static bool consists_of(const char *text, const char *characters) {
  return *text != '\0' && text[strspn(text, characters)] == '\0';
}

/* Returns the content of resolv.conf, or nullptr if the lease has no DNS server. The DHCP server is untrusted. */
static char *resolver_config(void) {
  char *text;
  size_t length;
  FILE *stream = open_memstream(&text, &length);
  if (!stream)
    fail("open_memstream");
  const char *search = variable(getenv("search") ? "search" : "domain");
  if (consists_of(search, LETTERS DIGITS "_.- "))
    fprintf(stream, "search %s\n", search);
  bool has_server = false;
  for (char *server = strtok(variable("dns"), " "); server; server = strtok(nullptr, " ")) {
    if (!consists_of(server, DIGITS "."))
      continue;
    fprintf(stream, "nameserver %s\n", server);
    has_server = true;
  }
  return fclose(stream) == 0 && has_server ? text : nullptr;
}

/* Writes the file as the container's root user and inside its mount namespace, so that a symlink cannot reach a host file. */
static void write_resolver_config(const char *init_pid, const char *text) {
  int mounts = open_namespace(init_pid, "mnt");
  int users = open_namespace(init_pid, "user");
  /* The PID may have been reused by a process outside the container. */
  if (!is_own_namespace(open_namespace(init_pid, "net"), "net"))
    return;
  bool is_privileged = is_own_namespace(users, "user");
  enter_mount_namespace(mounts);
  if (!is_privileged)
    become_root_of(users);
  /* O_NONBLOCK, because the guest could have put a FIFO there. */
  int file = open("/etc/resolv.conf", O_WRONLY | O_CREAT | O_TRUNC | O_NONBLOCK, 0644);
  if (file < 0 || write(file, text, strlen(text)) < 0)
    fail("/etc/resolv.conf");
}

int apply_dhcp_lease(const char *event) {
  char *device = variable("interface");
  if (strcmp(event, "deconfig") == 0)
    IP("address", "flush", "dev", device, "scope", "global");
  if (strcmp(event, "bound") != 0 && strcmp(event, "renew") != 0)
    return 0;
  char address[64];
  snprintf(address, sizeof address, "%s/%s", variable("ip"), variable("mask"));
  IP("address", "replace", address, "dev", device);
  char *gateway = strtok(variable("router"), " ");
  if (gateway)
    IP("route", "replace", "default", "via", gateway, "dev", device, "onlink");
  const char *init_pid = getenv("RYOKAN_INIT");
  const char *text = resolver_config();
  const char *leased_path = getenv("RYOKAN_LEASED");
  /* Opened first, because writing resolv.conf leaves the host's mount namespace. */
  int leased = leased_path ? open(leased_path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK) : -1;
  if (init_pid && text)
    write_resolver_config(init_pid, text);
  if (leased >= 0 && dprintf(leased, "%s\n", variable("ip")) < 0)
    fail("RYOKAN_LEASED");
  return 0;
}
