/* Gives the helper random leases, frames, paths and MAC addresses. It starts no program, sends nothing and creates no folder. */
#include "fuzz.h"

#include <arpa/inet.h>
#include <net/if.h>
#include <setjmp.h>
#include <spawn.h>
#include <sys/stat.h>
#include <sys/timex.h>
#include <unistd.h>

static char printed[512];

/* Reads the whole packet, as the kernel would. */
static ssize_t read_packet(const void *packet, size_t length) { return (ssize_t)strnlen(memcpy(alloca(length), packet, length), length); }

#define posix_spawnp(child, ...) (*(child) = 0, (void)command, -1)
#define sendto(sock, packet, length, ...) ((void)(sock), read_packet(packet, length))
#define socket(...) 0
#define setsockopt(sock, level, name, value, length) read_packet(value, length)
#define mkdir(path, mode) 0
#define if_indextoname(index, name) strcpy(name, "eth0")
#define printf(...) snprintf(printed, sizeof printed, __VA_ARGS__)
#include "../../../packages/native-helper/dhcp-lease.c"
#include "../../../packages/native-helper/frames.c"
#include "../../../packages/native-helper/host.c"
#include "../../../packages/native-helper/mounts.c"

static jmp_buf after_failure;
void fail(const char *format, ...) { (void)format, longjmp(after_failure, 1); }

/* The helper is short-lived and frees nothing. */
const char *__asan_default_options(void) { return "detect_leaks=0"; }

static void fuzz_lease(void) {
  static const char *const names[] = {"interface", "ip", "mask", "router", "dns", "search", "domain"};
  static const char *const words[] = {"192.0.2.1", " ", "example.org", "\nnameserver 192.0.2.9", "24", ""};
  clearenv();
  for (size_t at = 0; at < COUNT(names); at++)
    if (below(8) > 0) setenv(names[at], random_text(words, COUNT(words)), 1);
  CHECK(apply_dhcp_lease("bound") == 0);
  char *text = resolver_config();
  for (char *line = text ? strtok(text, "\n") : NULL; line; line = strtok(NULL, "\n"))
    if (line != text || strncmp(line, "search ", 7) != 0)
      CHECK(strncmp(line, "nameserver ", 11) == 0 && consists_of(line + 11, DIGITS "."));
    else
      CHECK(consists_of(line, LETTERS DIGITS "_.- "));
}

static void fuzz_frames(void) {
  static const char *const words[] = {"lo ", "lo 1500 ", "probe-1/2", " ", "60"};
  char *text = random_text(words, COUNT(words));
  send_frame(-1, below(1ULL << 48), text);
  int ends[2];
  CHECK(socketpair(AF_UNIX, SOCK_DGRAM, 0, ends) == 0);
  CHECK(write(ends[1], text, strlen(text)) > 0);
  print_frames(ends[0]);
  CHECK(strcmp(printed + strspn(printed, TEXT_CHARACTERS " "), "\n") == 0);
  close(ends[0]), close(ends[1]);
  free(text);
}

static void fuzz_once(void) {
  static const char *const words[] = {"/", "mnt", "..", "02:00:00:00:00:01", "ff:", ":"};
  fuzz_lease();
  fuzz_frames();
  if (setjmp(after_failure) == 0) make_directories(random_text(words, COUNT(words)));
  if (setjmp(after_failure) == 0) send_magic_packet(random_text(words, COUNT(words)), "127.0.0.1", "");
}
