/**
 * Builds the API description of an import file. Queries the parser process and maps the disks that it finds
 * to volume IDs.
 */

import { access, stat } from 'node:fs/promises';
import { basename, dirname, extname, join } from 'node:path';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { importMetadata } from '@ryokan/api/methods/storage/storage-import.ts';
import { type ImportableFormat, isDiskImageName } from '@ryokan/api/schema/volume-id.ts';
import { describeDisk } from '../storage/sources/import/describe-disk.ts';
import { checkedMember, queryParser } from '../storage/sources/import/parser-process.ts';
import type { PublishedFile } from '../storage/sources/import/published-image.ts';
import type { TarMember } from '../storage/sources/import/tar-index.ts';
import { withFindings } from './inspect/metadata.ts';
import type { ImportWarning, RecognizedDisk, RecognizedMachine } from './recognized.ts';

export type ImportDescription = ResultOf<typeof importMetadata>;

export interface ImportFile {
  /** Path of the file on this node. */
  readonly path: string;
  /** Value to pass as `import-from`: a volume ID or a host path. */
  readonly source: string;
  /** Format of a disk image, if the user states it. */
  readonly format?: ImportableFormat | undefined;
}

/**
 * Describes the VM that importing the file would create. Throws 'unsupported', with the reason, if the file
 * cannot be imported. `scratch` is a local directory for temporary files.
 */
export async function describeImport(
  file: ImportFile,
  scratch: string,
  signal: AbortSignal,
): Promise<ImportDescription> {
  const extension = extname(file.source).slice(1).toLowerCase();
  if (extension === 'ova' || extension === 'ovf') return describeMachine(extension, file, scratch, signal);
  const image = { name: file.source, path: file.path, format: file.format };
  const metadata = await describeDisk(image, scratch, signal);
  const [key = ''] = Object.keys(metadata.disks);
  return withFindings(metadata, new Map([[key, image]]), { scratch, signal });
}

interface ParsedMachine {
  readonly machine: RecognizedMachine;
  /** The files in the archive. OVA only. */
  readonly members?: readonly TarMember[];
  readonly hasManifest?: boolean;
}

async function describeMachine(
  kind: 'ova' | 'ovf',
  file: ImportFile,
  scratch: string,
  signal: AbortSignal,
): Promise<ImportDescription> {
  const parsed = (await queryParser({ ask: kind }, file.path, { signal })) as ParsedMachine;
  const { machine } = parsed;
  const warnings: ImportWarning[] = [...machine.warnings];
  if (kind === 'ova' && parsed.hasManifest === false) warnings.push({ type: 'manifest-missing' });
  const disks: ImportDescription['disks'] = {};
  const images = new Map<string, PublishedFile>();
  for (const [key, disk] of Object.entries(machine.disks)) {
    if (disk === 1 || disk.file === undefined) disks[key] = disk;
    // A file on a storage counts as a volume only if its extension identifies the format.
    else if (kind === 'ovf' && !file.source.startsWith('/') && !isDiskImageName(disk.file))
      warnings.push({ type: 'disk-unsupported', key, value: disk.file });
    else {
      const image = await findDiskFile(kind, file, disk.file, parsed.members);
      if (image) {
        images.set(key, image);
        disks[key] = withSource(kind, file, disk);
      } else warnings.push({ type: 'disk-missing', key, value: disk.file });
    }
  }
  const metadata: ImportDescription = {
    type: 'vm',
    source: kind,
    'create-args': { ...machine.config },
    disks,
    net: { ...machine.nets },
    ...(machine.secureBoot ? { 'secure-boot': 1 } : {}),
    warnings,
  };
  return withFindings(metadata, images, { scratch, signal });
}

async function findDiskFile(
  kind: 'ova' | 'ovf',
  file: ImportFile,
  name: string,
  members: readonly TarMember[] = [],
): Promise<PublishedFile | undefined> {
  if (kind === 'ova') {
    const member = members.find((candidate) => candidate.name === name);
    return member && { name, path: file.path, range: checkedMember(member, (await stat(file.path)).size) };
  }
  // The name comes from the untrusted parser, so use `basename` to prevent path traversal.
  const path = join(dirname(file.path), basename(name));
  return access(path).then(
    () => ({ name, path }),
    () => undefined,
  );
}

/**
 * Returns the disk with its source volume ID. OVA disks are inside the archive, and OVF disks are next to the
 * descriptor.
 */
function withSource(kind: 'ova' | 'ovf', { source }: ImportFile, { file, size }: RecognizedDisk) {
  const folder = kind === 'ova' ? source : source.slice(0, source.lastIndexOf('/'));
  return { volid: `${folder}/${basename(file ?? '')}`, ...(size === undefined ? {} : { size }) };
}
