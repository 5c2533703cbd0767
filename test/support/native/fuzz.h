/* Seeded random input for the fuzz tests. Each program takes a seed and a number of rounds, and defines `fuzz_once`. */
#define _GNU_SOURCE
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define CHECK(condition) ((condition) ? (void)0 : (fprintf(stderr, "%s:%d: %s\n", __FILE__, __LINE__, #condition), abort()))

static uint64_t random_state;

/* Returns a number below `limit`, with SplitMix64. */
static inline size_t below(size_t limit) {
  uint64_t bits = random_state += 0x9e3779b97f4a7c15;
  bits = (bits ^ bits >> 30) * 0xbf58476d1ce4e5b9;
  bits = (bits ^ bits >> 27) * 0x94d049bb133111eb;
  return (bits ^ bits >> 31) % limit;
}

/* The buffer has exactly this size, so that AddressSanitizer sees any access past its end. */
static inline uint8_t *random_bytes(size_t length) {
  uint8_t *bytes = malloc(length);
  for (size_t at = 0; at < length; at++) bytes[at] = (uint8_t)below(256);
  return bytes;
}

/* Returns a mix of the parser's own words, extreme numbers, long runs and random characters. The caller frees it. */
static inline char *random_text(const char *const *words, size_t count) {
  static const char *const extremes[] = {"0", "-1", "65535", "65536", "4294967296", "9223372036854775807",
                                         "-9223372036854775808", "99999999999999999999", " ", "\n", "%s%n"};
  char *text;
  size_t length;
  FILE *stream = open_memstream(&text, &length);
  fputs(words[below(count)], stream);
  for (size_t parts = below(8); parts > 0; parts--) {
    size_t kind = below(10);
    if (kind < 5) fputs(words[below(count)], stream);
    else if (kind < 8) fputs(extremes[below(COUNT(extremes))], stream);
    else for (size_t run = kind == 8 ? 1 : below(5000), character = 1 + below(255); run > 0; run--) fputc(character, stream);
  }
  fclose(stream);
  return text;
}

static void fuzz_once(void);

int main(int argc, char **argv) {
  CHECK(argc == 3);
  random_state = strtoull(argv[1], NULL, 10);
  for (int rounds = atoi(argv[2]); rounds > 0; rounds--) fuzz_once();
  return 0;
}
