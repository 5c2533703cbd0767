/*
 * Usage: writer DISK
 * Rewrites 32 MiB of memory and the start of DISK in endless rounds, and prints the number of each finished round.
 * It checks every page and block before overwriting it, and exits with a message if a write was lost.
 */
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <unistd.h>

enum { PAGE_BYTES = 4096, WORDS = PAGE_BYTES / 8, PAGES = 8192, PAGES_PER_BLOCK = 256 };

static uint64_t memory[PAGES][WORDS] __attribute__((aligned(PAGE_BYTES)));
static uint64_t block[WORDS] __attribute__((aligned(PAGE_BYTES)));

static uint64_t expected(uint64_t round, uint64_t page, uint64_t word) {
  return (round << 32 | (page * WORDS + word)) * 0x9e3779b97f4a7c15;
}

static void rewrite(volatile uint64_t *words, unsigned round, unsigned page, const char *kind) {
  for (unsigned word = 0; word < WORDS; word++) {
    if (round > 1 && words[word] != expected(round - 1, page, word))
      errx(1, "%s is corrupt at page %u in round %u", kind, page, round);
    words[word] = expected(round, page, word);
  }
}

int main(int argc, char **argv) {
  if (argc != 2) errx(2, "usage: writer DISK");
  int disk = open(argv[1], O_RDWR | O_DIRECT);
  if (disk < 0) err(1, "%s", argv[1]);
  for (unsigned round = 1;; round++) {
    for (unsigned page = 0; page < PAGES; page++) {
      rewrite(memory[page], round, page, "memory");
      if (page % PAGES_PER_BLOCK != 0) continue;
      off_t offset = (off_t)page / PAGES_PER_BLOCK * PAGE_BYTES;
      if (pread(disk, block, PAGE_BYTES, offset) != PAGE_BYTES) err(1, "read");
      rewrite(block, round, page, "disk");
      if (pwrite(disk, block, PAGE_BYTES, offset) != PAGE_BYTES) err(1, "write");
      usleep(500000);
    }
    dprintf(STDOUT_FILENO, "%u\n", round);
  }
}
