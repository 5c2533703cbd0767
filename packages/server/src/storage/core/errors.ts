/** Errors that several storage drivers and tools report in the same words. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { holderNames } from '../deletion/local-holders.ts';

/** `path` is the file or device of the image, if it has one on this node. */
export async function imageInUseError(path: string | undefined, cause?: unknown): Promise<RyokanError> {
  const holders = path === undefined ? '' : await holderNames(path);
  const text = holders
    ? msg`[storage.imageInUseBy] the image is in use by ${holders}. Stop that guest or program first`
    : msg`[storage.imageInUse] the image is in use by a running guest or another program`;
  return new RyokanError('state', text, { cause });
}

export function serverUnreachableError(
  { storage, server, port }: { readonly storage: string; readonly server: string; readonly port: number },
  cause: unknown,
): RyokanError {
  return new RyokanError(
    'state',
    msg`[storage.serverUnreachable] storage '${storage}' is offline: no connection to ${server}, port ${port} (${textOf(cause)})`,
    { cause },
  );
}

/** `what` names a feature of NFS storages that needs a mounted share. */
export const needsNfsMountError = (storage: string, what: string): RyokanError =>
  new RyokanError(
    'unsupported',
    msg`[storage.nfsInUserSpace] storage '${storage}' does not support ${what}, as this node's kernel cannot mount NFS`,
  );
