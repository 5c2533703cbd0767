/** Changes which guests' keys can unlock an encrypted disk, when the disk is cloned or reassigned. */
import type { StorageManager } from '../core/manager.ts';
import { type DiskKeyContext, keyFile } from './disk-keys.ts';
import { addKey, dropKey } from './luks.ts';

type Context = DiskKeyContext & Pick<StorageManager, 'imageSource'>;

/** Adds the key of guest `to` to an encrypted disk, using the key of guest `from` to unlock it. */
export async function addOwner(context: Context, volid: string, from: number, to: number): Promise<void> {
  const image = await context.imageSource(volid);
  await addKey({ ...image, key: await keyFile(context, from) }, await keyFile(context, to));
}

/** Removes the key of guest `from` from an encrypted disk, using the key of guest `to` to unlock it. */
export async function dropOwner(context: Context, volid: string, from: number, to: number): Promise<void> {
  const image = await context.imageSource(volid);
  await dropKey({ ...image, key: await keyFile(context, to) }, await keyFile(context, from));
}
