/* Removes the all-zero blocks from the clusters of a VMA extent. */
#include <stddef.h>
#include <stdint.h>
#include <string.h>

enum { block_bytes = 4096, blocks_in_cluster = 16 };

static const uint8_t zeros[block_bytes];

/*
 * Copies the non-zero blocks of `source` to `target`, and pads a short last block with zeros. Sets the bit of each
 * copied block in `masks`, which has one zeroed entry per cluster. Returns the number of bytes written.
 */
size_t copy_nonzero_blocks(uint8_t *target, const uint8_t *source, size_t length, uint16_t *masks) {
  size_t written = 0;
  for (size_t block = 0, offset = 0; offset < length; block++, offset += block_bytes) {
    size_t bytes = length - offset < block_bytes ? length - offset : block_bytes;
    if (memcmp(source + offset, zeros, bytes) == 0) continue;
    masks[block / blocks_in_cluster] |= 1 << block % blocks_in_cluster;
    memcpy(target + written, source + offset, bytes);
    memset(target + written + bytes, 0, block_bytes - bytes);
    written += block_bytes;
  }
  return written;
}
