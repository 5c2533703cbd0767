/* Gives the TLS code of the tunnel damaged handshakes. */
#include "fuzz.h"

#include "../../../packages/tunnel/tls.h"

#include <signal.h>
#include <sys/socket.h>
#include <unistd.h>

/* Returns in `ends[0]` a socket from which the bytes can be read, followed by the end of the stream. */
static void offer(int ends[2], const void *bytes, size_t length) {
  CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  CHECK(write(ends[1], bytes, length) == (ssize_t)length);
  shutdown(ends[1], SHUT_WR);
}

static void fuzz_once(void) {
  static const unsigned char key[KEY_BYTES];
  static uint8_t hello[4096];
  static ssize_t length;
  const char *suite = "TLS_AES_128_GCM_SHA256";
  int ends[2];
  if (length == 0) {
    signal(SIGPIPE, SIG_IGN);
    offer(ends, "", 0);
    CHECK(tls_open(ends[0], false, key, suite) == NULL);
    CHECK((length = read(ends[1], hello, sizeof hello)) > 100);
    close(ends[0]), close(ends[1]);
  }
  uint8_t damaged[sizeof hello];
  memcpy(damaged, hello, sizeof hello);
  for (size_t left = below(4); left > 0; left--) damaged[below(length)] = (uint8_t)below(256);
  offer(ends, damaged, length);
  CHECK(tls_open(ends[0], below(4) > 0, key, suite) == NULL);
  close(ends[0]), close(ends[1]);
}
