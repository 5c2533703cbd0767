/**
 * Reads the snippets that replace generated cloud-init files, as in `cicustom: user=local:snippets/web.yaml`.
 */

import { isUtf8 } from 'node:buffer';
import { readFile, stat } from 'node:fs/promises';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { parsePropertyString } from '@ryokan/api/schema/property-string.ts';
import type { QemuConfig } from '@ryokan/api/schema/qemu-config.ts';
import { cloudInitFileFields } from '@ryokan/api/schema/qemu-options.ts';
import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../../core/guest-services.ts';
import { invalidConfigError } from '../command-line/context.ts';
import type { CustomFiles, FileContent } from './content.ts';

/** Maximum size of a single snippet. All snippets together must fit into the image. */
const maxSnippetBytes = 1024 * 1024;

export async function readCustomFiles(services: GuestServices, config: QemuConfig): Promise<CustomFiles> {
  const custom: Record<string, FileContent> = {};
  for (const [part, volid] of customVolumes(config.cicustom)) {
    custom[part] = await readSnippet(services, part, volid);
  }
  return custom;
}

/** Returns the file type (such as `user` or `network`) and volume ID of each snippet listed in `cicustom`. */
export function customVolumes(cicustom: string | undefined): [keyof CustomFiles, string][] {
  if (!cicustom) return [];
  const files = parsePropertyString(cloudInitFileFields, cicustom);
  return Object.entries(files) as [keyof CustomFiles, string][];
}

async function readSnippet(services: GuestServices, part: string, volid: string): Promise<FileContent> {
  const volume = await services.storage.info(volid).catch((error: unknown) => {
    if (!(error instanceof RyokanError) || error.code !== 'not-found') throw error;
    throw new RyokanError(
      'not-found',
      msg`[qemu.snippetMissing] cicustom: the snippet '${volid}' (${part}) does not exist`,
      {
        cause: error,
      },
    );
  });
  if (volume.content !== 'snippets') throw invalidConfigError('cicustom', `'${volid}' is no snippet`);
  const path = await services.storage.path(volid);
  if ((await stat(path)).size > maxSnippetBytes)
    throw invalidConfigError('cicustom', `'${volid}' is larger than 1 MiB`);
  return fileContent(await readFile(path));
}

/**
 * Decodes a snippet for the guest. Binary data, such as a compressed file, is returned unchanged. UTF-16 text
 * is converted and a byte order mark is stripped, because cloud-init expects plain UTF-8.
 */
export function fileContent(bytes: Buffer): FileContent {
  const text = decodeText(bytes);
  return isUtf8(bytes) || !text.includes('\ufffd') ? text : bytes;
}
