/*
 * Computes SHA-256 (FIPS 180-4) of eight buffers at once, one in each lane of a vector register. On CPUs without the
 * SHA extensions, such as Xeons before Ice Lake, this is several times faster than libcrypto, whose public API hashes
 * one buffer at a time. On CPUs with the extensions, it hashes two buffers, which on AMD Zen 3 takes as long as one.
 */
#include <cpuid.h>
#include <immintrin.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { lanes = 8, block_bytes = 64, digest_bytes = 32 };
enum instruction_set { none, avx2, avx512, sha };

typedef uint32_t words __attribute__((vector_size(32)));
#define INLINE static inline __attribute__((always_inline, target("avx2")))

static const uint32_t initial_state[8] = {
    0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
};

static const uint32_t round_constants[64] = {
    0x428a2f98, 0x71374491, 0xb5c0fbcf, 0xe9b5dba5, 0x3956c25b, 0x59f111f1, 0x923f82a4, 0xab1c5ed5,
    0xd807aa98, 0x12835b01, 0x243185be, 0x550c7dc3, 0x72be5d74, 0x80deb1fe, 0x9bdc06a7, 0xc19bf174,
    0xe49b69c1, 0xefbe4786, 0x0fc19dc6, 0x240ca1cc, 0x2de92c6f, 0x4a7484aa, 0x5cb0a9dc, 0x76f988da,
    0x983e5152, 0xa831c66d, 0xb00327c8, 0xbf597fc7, 0xc6e00bf3, 0xd5a79147, 0x06ca6351, 0x14292967,
    0x27b70a85, 0x2e1b2138, 0x4d2c6dfc, 0x53380d13, 0x650a7354, 0x766a0abb, 0x81c2c92e, 0x92722c85,
    0xa2bfe8a1, 0xa81a664b, 0xc24b8b70, 0xc76c51a3, 0xd192e819, 0xd6990624, 0xf40e3585, 0x106aa070,
    0x19a4c116, 0x1e376c08, 0x2748774c, 0x34b0bcb5, 0x391c0cb3, 0x4ed8aa4a, 0x5b9cca4f, 0x682e6ff3,
    0x748f82ee, 0x78a5636f, 0x84c87814, 0x8cc70208, 0x90befffa, 0xa4506ceb, 0xbef9a3f7, 0xc67178f2,
};

INLINE words rotate(words x, int bits) { return x >> bits | x << (32 - bits); }

/* Loads 32 bytes of each lane and transposes them, so that `out[i]` has the i-th big-endian word of every lane. */
INLINE void load_words(words out[8], const uint8_t *const data[lanes], size_t offset) {
  const __m256i swap = _mm256_broadcastsi128_si256(_mm_set_epi8(12, 13, 14, 15, 8, 9, 10, 11, 4, 5, 6, 7, 0, 1, 2, 3));
  __m256i a[8], b[8];
#pragma GCC unroll 8
  for (int i = 0; i < 8; i++) a[i] = _mm256_shuffle_epi8(_mm256_loadu_si256((const void *)(data[i] + offset)), swap);
#pragma GCC unroll 4
  for (int i = 0; i < 8; i += 2) {
    b[i] = _mm256_unpacklo_epi32(a[i], a[i + 1]);
    b[i + 1] = _mm256_unpackhi_epi32(a[i], a[i + 1]);
  }
#pragma GCC unroll 2
  for (int i = 0; i < 8; i += 4) {
    a[i] = _mm256_unpacklo_epi64(b[i], b[i + 2]);
    a[i + 1] = _mm256_unpackhi_epi64(b[i], b[i + 2]);
    a[i + 2] = _mm256_unpacklo_epi64(b[i + 1], b[i + 3]);
    a[i + 3] = _mm256_unpackhi_epi64(b[i + 1], b[i + 3]);
  }
#pragma GCC unroll 4
  for (int i = 0; i < 4; i++) {
    out[i] = (words)_mm256_permute2x128_si256(a[i], a[i + 4], 0x20);
    out[i + 4] = (words)_mm256_permute2x128_si256(a[i], a[i + 4], 0x31);
  }
}

INLINE void hash_blocks(words state[8], const uint8_t *const data[lanes], size_t length) {
  for (size_t offset = 0; offset < length; offset += block_bytes) {
    words w[16];
    load_words(w, data, offset);
    load_words(w + 8, data, offset + 32);
    words a = state[0], b = state[1], c = state[2], d = state[3];
    words e = state[4], f = state[5], g = state[6], h = state[7];
#pragma GCC unroll 64
    for (int t = 0; t < 64; t++) {
      if (t >= 16) {
        words x = w[(t - 15) % 16], y = w[(t - 2) % 16];
        w[t % 16] += (rotate(x, 7) ^ rotate(x, 18) ^ x >> 3) + w[(t - 7) % 16] + (rotate(y, 17) ^ rotate(y, 19) ^ y >> 10);
      }
      words t1 = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + (g ^ (e & (f ^ g))) + round_constants[t] + w[t % 16];
      words t2 = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (b ^ ((a ^ b) & (b ^ c)));
      h = g, g = f, f = e, e = d + t1, d = c, c = b, b = a, a = t1 + t2;
    }
    state[0] += a, state[1] += b, state[2] += c, state[3] += d;
    state[4] += e, state[5] += f, state[6] += g, state[7] += h;
  }
}

__attribute__((target("avx2"))) static void hash_avx2(words *state, const uint8_t *const *data, size_t length) {
  hash_blocks(state, data, length);
}

/* AVX-512 adds rotations and three-input logic. The registers stay 256 bits wide, because wider ones lower the clock. */
__attribute__((target("avx512vl"))) static void hash_avx512(words *state, const uint8_t *const *data, size_t length) {
  hash_blocks(state, data, length);
}

/*
 * Each SHA instruction waits for the result of the previous one, so a core has the capacity for a second buffer. Only the
 * first two lanes are hashed. The instructions keep the state in the order ABEF and CDGH, from the highest word down.
 */
__attribute__((target("sha,ssse3"))) static void hash_pair(words *state, const uint8_t *const *data, size_t length) {
  const __m128i swap = _mm_set_epi8(12, 13, 14, 15, 8, 9, 10, 11, 4, 5, 6, 7, 0, 1, 2, 3);
  __m128i abef[2], cdgh[2];
  for (int n = 0; n < 2; n++) {
    abef[n] = _mm_set_epi32((int)state[0][n], (int)state[1][n], (int)state[4][n], (int)state[5][n]);
    cdgh[n] = _mm_set_epi32((int)state[2][n], (int)state[3][n], (int)state[6][n], (int)state[7][n]);
  }
  for (size_t offset = 0; offset < length; offset += block_bytes) {
    __m128i x[2] = {abef[0], abef[1]}, y[2] = {cdgh[0], cdgh[1]}, w[2][4];
#pragma GCC unroll 16
    for (int t = 0; t < 16; t++) {
#pragma GCC unroll 2
      for (int n = 0; n < 2; n++) {
        __m128i *m = w[n];
        if (t < 4) m[t] = _mm_shuffle_epi8(_mm_loadu_si128((const void *)(data[n] + offset + 16 * t)), swap);
        else {
          __m128i sum = _mm_sha256msg1_epu32(m[t % 4], m[(t + 1) % 4]);
          sum = _mm_add_epi32(sum, _mm_alignr_epi8(m[(t + 3) % 4], m[(t + 2) % 4], 4));
          m[t % 4] = _mm_sha256msg2_epu32(sum, m[(t + 3) % 4]);
        }
        __m128i input = _mm_add_epi32(m[t % 4], _mm_loadu_si128((const void *)(round_constants + 4 * t)));
        y[n] = _mm_sha256rnds2_epu32(y[n], x[n], input);
        x[n] = _mm_sha256rnds2_epu32(x[n], y[n], _mm_shuffle_epi32(input, 0x0e));
      }
    }
#pragma GCC unroll 2
    for (int n = 0; n < 2; n++) abef[n] = _mm_add_epi32(abef[n], x[n]), cdgh[n] = _mm_add_epi32(cdgh[n], y[n]);
  }
  for (int n = 0; n < 2; n++) {
    __v4su x = (__v4su)abef[n], y = (__v4su)cdgh[n];
    state[0][n] = x[3], state[1][n] = x[2], state[4][n] = x[1], state[5][n] = x[0];
    state[2][n] = y[3], state[3][n] = y[2], state[6][n] = y[1], state[7][n] = y[0];
  }
}

int sha256_instruction_set(void) {
  return __builtin_cpu_supports("avx512vl") ? avx512 : __builtin_cpu_supports("avx2") ? avx2 : none;
}

int has_sha_extensions(void) {
  unsigned eax, ebx, ecx, edx;
  return __get_cpuid_count(7, 0, &eax, &ebx, &ecx, &edx) && ebx & bit_SHA;
}

/*
 * Hashes `length` bytes of each buffer, followed by the common `suffix`, and writes eight digests. `length` must be a
 * multiple of 64, and the suffix must fit into one block with the padding. Returns -1 otherwise. With the set `sha`,
 * only the first two digests are valid.
 */
int sha256_lanes(int set, const uint8_t *d0, const uint8_t *d1, const uint8_t *d2, const uint8_t *d3, const uint8_t *d4,
                 const uint8_t *d5, const uint8_t *d6, const uint8_t *d7, size_t length, const uint8_t *suffix,
                 size_t suffix_length, uint8_t *digests) {
  if (set == none || length % block_bytes != 0 || suffix_length > block_bytes - 9) return -1;
  uint8_t last[block_bytes] = {0};
  if (suffix_length > 0) memcpy(last, suffix, suffix_length);
  last[suffix_length] = 0x80;
  uint64_t bits = __builtin_bswap64((length + suffix_length) * 8);
  memcpy(last + block_bytes - sizeof bits, &bits, sizeof bits);

  words state[8];
  for (int i = 0; i < 8; i++)
    for (int lane = 0; lane < lanes; lane++) state[i][lane] = initial_state[i];
  void (*hash)(words *, const uint8_t *const *, size_t) = set == sha ? hash_pair : set == avx512 ? hash_avx512 : hash_avx2;
  hash(state, (const uint8_t *[]){d0, d1, d2, d3, d4, d5, d6, d7}, length);
  hash(state, (const uint8_t *[]){last, last, last, last, last, last, last, last}, block_bytes);

  for (int lane = 0; lane < lanes; lane++)
    for (int i = 0; i < 8; i++) {
      uint32_t word = __builtin_bswap32(state[i][lane]);
      memcpy(digests + lane * digest_bytes + i * sizeof word, &word, sizeof word);
    }
  return 0;
}
