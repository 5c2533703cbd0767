/* Gives the library damaged NBD replies and TLS handshakes, and compares its other functions with plain versions. */
#include "fuzz.h"

#include "../../../packages/native-library/nbd-read.c"
#include "../../../packages/tunnel/tls.h"

#include <signal.h>
#include <unistd.h>

size_t copy_nonzero_blocks(uint8_t *target, const uint8_t *source, size_t length, uint16_t *masks);

/* Returns in `ends[0]` a socket from which the bytes can be read, followed by the end of the stream. */
static void offer(int ends[2], const void *bytes, size_t length) {
  CHECK(socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0);
  CHECK(write(ends[1], bytes, length) == (ssize_t)length);
  shutdown(ends[1], SHUT_WR);
}

static void fuzz_nbd(void) {
  size_t length = 1 + below(300), size;
  uint64_t offset = below(1ULL << 40);
  uint8_t *expected = random_bytes(length), *target = malloc(length), *error = malloc(16);
  char *replies;
  FILE *stream = open_memstream(&replies, &size);
  for (size_t at = 0, count; at < length; at += count) {
    count = 1 + below(length - at);
    bool is_hole = below(2);
    struct reply reply = {htobe32(reply_magic), htobe16(at + count == length), htobe16(is_hole ? type_hole : type_data), 0,
                          htobe32(is_hole ? 12 : 8 + count)};
    fwrite(&reply, sizeof reply, 1, stream);
    fwrite(&(uint64_t){htobe64(offset + at)}, 8, 1, stream);
    if (is_hole) memset(expected + at, 0, count), fwrite(&(uint32_t){htobe32(count)}, 4, 1, stream);
    else fwrite(expected + at, 1, count, stream);
  }
  fclose(stream);
  size_t damage = below(4);
  for (size_t left = damage; left > 0; left--) replies[below(size)] ^= (char)(1 << below(8));
  bool is_cut = below(8) == 0;
  int ends[2];
  offer(ends, replies, is_cut ? below(size) : size);
  int result = nbd_read(ends[0], offset, target, length, error, 16);
  if (damage == 0) CHECK(is_cut ? result == disconnected : result == completed && memcmp(target, expected, length) == 0);
  close(ends[0]), close(ends[1]);
  free(expected), free(target), free(error), free(replies);
}

static void fuzz_handshake(void) {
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

static void compare_blocks(void) {
  size_t count = 1 + below(20), length = count * 4096 - below(4096), written = 0;
  uint8_t *source = calloc(length, 1), *target = malloc(count * 4096);
  uint16_t *masks = calloc((count + 15) / 16, 2);
  for (size_t left = below(12); left > 0; left--) source[below(length)] = 1;
  size_t total = copy_nonzero_blocks(target, source, length, masks);
  for (size_t block = 0; block < count; block++) {
    size_t bytes = block + 1 < count ? 4096 : length - block * 4096;
    bool has_data = memchr(source + block * 4096, 1, bytes) != NULL;
    CHECK((masks[block / 16] >> block % 16 & 1) == has_data);
    if (has_data) CHECK(memcmp(target + written, source + block * 4096, bytes) == 0), written += 4096;
  }
  CHECK(written == total);
  free(source), free(target), free(masks);
}

static void fuzz_once(void) {
  fuzz_nbd();
  if (below(50) > 0) return;
  fuzz_handshake();
  compare_blocks();
}
