/**
 * Determines the format of an image to import. File names are unreliable: Ubuntu publishes qcow2 images as
 * `.img`, while OpenWrt uses the same extension for raw disks.
 */
import { importableFormats, packedFormats } from '@ryokan/api/schema/volume-id.ts';
import type { ByteRange, DetectedFormat } from '../../images/untrusted-image.ts';
import { queryParser } from './parser-process.ts';

/** Returns the format of the file at `path`, which the user knows as `name`. The content is read in the sandbox. */
export async function detectImageFormat(
  name: string,
  path: string,
  signal: AbortSignal,
  range?: ByteRange,
): Promise<DetectedFormat> {
  const request = { ask: 'format', name, ...(range ? { range } : {}) } as const;
  const { format } = (await queryParser(request, path, { signal })) as { format?: unknown };
  const known = [...importableFormats, ...packedFormats].find((candidate) => candidate === format);
  if (!known) throw new Error('the parser reported an unknown image format');
  return known;
}
