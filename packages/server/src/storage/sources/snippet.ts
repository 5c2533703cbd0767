/** Reads and atomically writes snippets as editable text files. */
import { createHash, randomBytes } from 'node:crypto';
import { readFile, rm, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { maxSnippetBytes } from '@ryokan/api/methods/qemu/qemu-cloudinit.ts';
import { formatVolumeId, isSafeFileName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { skipInDryRun } from '../../config-store/dry-run.ts';
import { writeFileAtomic } from '../../host/files.ts';
import type { StorageManager } from '../core/manager.ts';
import { stagingPrefix } from './uploads/staging.ts';

export interface Snippet {
  readonly content: string;
  /** Hex-encoded SHA-1 of the content. */
  readonly digest: string;
}

const snippetOf = (bytes: Buffer): Snippet => ({
  content: bytes.toString('utf8'),
  digest: createHash('sha1').update(bytes).digest('hex'),
});

/**
 * Rejects with 'not-found' if the snippet is missing, or with 'unsupported' if it is too large to edit or is
 * not UTF-8 text.
 */
export async function readSnippet(manager: StorageManager, storage: string, name: string): Promise<Snippet> {
  const volid = snippetId(manager, storage, name);
  await manager.info(volid);
  const path = await manager.path(volid);
  const { size } = await stat(path);
  if (size > maxSnippetBytes) {
    throw new RyokanError(
      'unsupported',
      msg`[storage.longSnippet] '${volid}' is ${size} bytes long. Only snippets of up to ${maxSnippetBytes} bytes can be edited`,
    );
  }
  const bytes = await readFile(path);
  const snippet = snippetOf(bytes);
  if (!Buffer.from(snippet.content).equals(bytes)) {
    throw new RyokanError('unsupported', msg`[storage.binarySnippet] '${volid}' is not a UTF-8 text file`);
  }
  return snippet;
}

/**
 * Creates or replaces a snippet. `digest` is the digest of the version that the caller last read, or '' if
 * the snippet must not exist yet. `spool` is the directory for partially written files. The caller must hold
 * the snippet's lock.
 */
export async function writeSnippet(
  manager: StorageManager,
  {
    storage,
    name,
    content,
    digest,
    spool,
  }: { storage: string; name: string; content: string; digest?: string | undefined; spool: string },
): Promise<{ volid: string; digest: string }> {
  const volid = snippetId(manager, storage, name);
  const bytes = Buffer.from(content);
  if (bytes.length > maxSnippetBytes) {
    throw new ParameterError({
      content: msg`[storage.longText] the text is ${bytes.length} bytes long, but at most ${maxSnippetBytes} bytes are allowed`,
    });
  }
  if (content.includes('\0'))
    throw new ParameterError({
      content: msg`[storage.nulCharacter] the text must not contain NUL characters`,
    });
  const present = await currentDigest(manager, volid);
  if (digest !== undefined && digest !== (present ?? '')) {
    throw new RyokanError(
      'conflict',
      msg`[storage.snippetChanged] '${volid}' was changed in the meantime. Load it again`,
    );
  }
  const done = { volid, digest: snippetOf(bytes).digest };
  if (skipInDryRun(`writes '${volid}'`)) return done;
  if (present === undefined) await adopt(manager, storage, name, bytes, spool);
  else await writeFileAtomic(await manager.path(volid), bytes);
  return done;
}

async function currentDigest(manager: StorageManager, volid: string): Promise<string | undefined> {
  try {
    await manager.info(volid);
  } catch (error) {
    if (error instanceof RyokanError && error.code === 'not-found') return undefined;
    throw error;
  }
  return snippetOf(await readFile(await manager.path(volid))).digest;
}

async function adopt(
  manager: StorageManager,
  storage: string,
  name: string,
  bytes: Buffer,
  spool: string,
): Promise<void> {
  const staged = join(spool, `${stagingPrefix}${randomBytes(8).toString('hex')}`);
  await writeFile(staged, bytes, { mode: 0o600, flag: 'wx' });
  try {
    await manager.adopt(storage, 'snippets', name, staged);
  } finally {
    await rm(staged, { force: true });
  }
}

function snippetId(manager: StorageManager, storage: string, name: string): string {
  if (!isSafeFileName(name)) {
    throw new ParameterError({
      name: msg`[storage.snippetName] only letters, digits and _ . + = - are allowed, and the name must not begin with a dot`,
    });
  }
  manager.assertContentAllowed(storage, 'snippets');
  return formatVolumeId(storage, `snippets/${name}`);
}
