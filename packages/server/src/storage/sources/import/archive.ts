/**
 * OVA operations that run in the parser process. They read the tar index, the descriptor, the manifest and
 * the disk headers.
 */
import { open } from 'node:fs/promises';
import { decodeText } from '@ryokan/api/decode-text.ts';
import { RyokanError } from '@ryokan/api/errors.ts';
import { importableFormat } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { assertSelfContainedImage, imageFormatOf } from '../../images/untrusted-image.ts';
import { compareWithManifest, manifestOf, parseManifest } from './manifest.ts';
import { notOva, readTarIndex, type TarMember } from './tar-index.ts';

/** Maximum size of a descriptor or manifest, in bytes. */
const maxTextBytes = 1024 * 1024;

export interface OpenedArchive {
  readonly members: readonly TarMember[];
  /** Text of the OVF descriptor. */
  readonly descriptor: string;
  /** Text of the manifest, if the archive has one. */
  readonly manifest?: string;
}

/** Reads the index, descriptor and manifest of an archive. Throws 'unsupported' if it is not an OVA. */
export async function openArchive(path: string): Promise<OpenedArchive> {
  const file = await open(path, 'r');
  try {
    const members = await readTarIndex(file, (await file.stat()).size);
    const descriptor = members.find((member) => /\.ovf$/i.test(member.name));
    if (!descriptor) throw notOva(msg`[import.noOvf] it has no OVF descriptor`);
    const textOf = async ({ name, offset, size }: TarMember) => {
      if (size > maxTextBytes)
        throw new RyokanError('unsupported', msg`[import.longMember] '${name}' in the OVA is too large`);
      const buffer = Buffer.alloc(size);
      await file.read(buffer, 0, size, offset);
      return decodeText(buffer);
    };
    const manifest = manifestOf(members, descriptor.name);
    return {
      members,
      descriptor: await textOf(descriptor),
      ...(manifest ? { manifest: await textOf(manifest) } : {}),
    };
  } finally {
    await file.close();
  }
}

/**
 * Verifies that the archive is intact and that its disks do not reference other files. `only` restricts the
 * check to the checksum of one disk, which the caller then inspects itself.
 */
export async function checkArchive(
  path: string,
  options: { readonly only?: string; readonly onProgress: (fraction: number) => void },
): Promise<{ readonly members: readonly TarMember[] }> {
  const archive = await openArchive(path);
  const { only, onProgress } = options;
  const { members } = archive;
  for (const member of only === undefined ? members : []) {
    const { name } = member;
    const isDisk = !name.includes('.') || importableFormat(name) !== undefined;
    if (isDisk) await assertSelfContainedImage(path, await imageFormatOf(name, path, member), member);
  }
  if (archive.manifest !== undefined) {
    const entries = parseManifest(archive.manifest);
    await compareWithManifest(path, archive.members, entries, {
      ...(only === undefined ? {} : { only: [only] }),
      onProgress,
    });
  }
  return { members };
}
