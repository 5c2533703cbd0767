/**
 * A small picture of a VM's screen. QEMU could write a PNG itself, but it would compress the full screen in the
 * main loop that also serves the guest's devices. So it writes raw pixels, which are reduced and compressed here.
 */
import { constants } from 'node:fs';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { crc32, deflate } from 'node:zlib';
import type { DataPaths } from '../../../host/paths.ts';
import type { QmpClient } from '../qmp/client.ts';

const maxEdgePixels = 800;
/** Enough for a 5K screen. */
const maxDumpBytes = 48 * 1024 ** 2;

/** Returns a PNG, or undefined if the dump is unusable. Calls for one VM must not overlap. */
export async function screenPreview(
  paths: DataPaths,
  vmid: number,
  qmp: QmpClient,
): Promise<Buffer | undefined> {
  const filename = join(paths.qemuRun, `${vmid}.screen`);
  try {
    await qmp.execute('screendump', { filename });
    // QEMU's user owns the folder, so the file is untrusted.
    const file = await open(filename, constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK);
    try {
      const stats = await file.stat();
      if (!stats.isFile() || stats.size > maxDumpBytes) return undefined;
      const { buffer, bytesRead } = await file.read(Buffer.alloc(stats.size), 0, stats.size, 0);
      return await reducedPng(buffer.subarray(0, bytesRead));
    } finally {
      await file.close();
    }
  } finally {
    await rm(filename, { force: true });
  }
}

/** Converts a binary PPM file. Each pixel is the mean of two samples, which keeps thin lines of text visible. */
export async function reducedPng(ppm: Buffer): Promise<Buffer | undefined> {
  const header = /^P6\n([1-9]\d*) ([1-9]\d*)\n255\n/.exec(ppm.toString('latin1', 0, 32));
  if (!header) return undefined;
  const [fullWidth, fullHeight] = [Number(header[1]), Number(header[2])];
  const pixels = ppm.subarray(header[0].length);
  if (pixels.length !== fullWidth * fullHeight * 3) return undefined;
  const step = Math.ceil(Math.max(fullWidth, fullHeight) / maxEdgePixels);
  const [width, height] = [Math.ceil(fullWidth / step), Math.ceil(fullHeight / step)];
  const diagonal = (step >> 1) * (fullWidth + 1) * 3;
  const rows = Buffer.alloc((1 + width * 3) * height);
  // Each row begins with its filter type, which stays 0.
  for (let y = 0, to = 1; y < height; y++, to++) {
    for (let x = 0; x < width; x++) {
      const from = (y * fullWidth + x) * step * 3;
      for (let at = from; at < from + 3; at++)
        rows[to++] = ((pixels[at] ?? 0) + (pixels[at + diagonal] ?? 0)) >> 1;
    }
  }
  const rgb8 = Buffer.from([8, 2, 0, 0, 0]);
  return Buffer.concat([
    Buffer.from('\x89PNG\r\n\x1a\n', 'latin1'),
    pngChunk('IHDR', uint32(width), uint32(height), rgb8),
    pngChunk('IDAT', await promisify(deflate)(rows)),
    pngChunk('IEND'),
  ]);
}

function pngChunk(type: string, ...data: Buffer[]): Buffer {
  const body = Buffer.concat([Buffer.from(type), ...data]);
  return Buffer.concat([uint32(body.length - type.length), body, uint32(crc32(body))]);
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}
