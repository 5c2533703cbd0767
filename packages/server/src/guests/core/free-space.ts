/** Checks the free space of storages before a write, and explains the write errors of a full one. */
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { parseVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { noSpace } from '../../storage/images/image-names.ts';
import { spaceRulesOf } from '../../storage/trash/space.ts';
import type { GuestServices } from './guest-services.ts';

type Services = Pick<GuestServices, 'storage'>;

/**
 * Throws 'no-space' if the storage has less than `bytes` available. `what` is the subject of the error
 * message.
 */
export async function assertStorageFreeSpace(
  { storage }: Pick<GuestServices, 'storage'>,
  name: string,
  what: string,
  bytes: number,
): Promise<void> {
  const available = await storage.availableBytes(name, bytes);
  if (bytes > available) throw noSpace(what, name, bytes, available);
}

/** A thin volume has free blocks of its own, so on a full storage it reports only an I/O error, or becomes read-only. */
const writeFailure = /input\/output error|i\/o error|read-only|no space left|disk quota exceeded/i;
/** A write fails before the last bytes are used, and the failed program may have deleted its temporary files. */
const fullBelowBytes = 64 * 1024 ** 2;

async function isFull({ storage }: Services, name: string): Promise<boolean> {
  const driver = await storage.driver(name);
  if (!spaceRulesOf(driver, storage.config(name)).isThin) return false;
  const { total, available } = await driver.status();
  return available < Math.min(fullBelowBytes, total / 10);
}

/** A storage whose state is unknown does not count as full. */
async function findFullStorage(services: Services, volids: readonly string[]): Promise<string | undefined> {
  for (const name of new Set(volids.map((volid) => parseVolumeId(volid).storage)))
    if (await isFull(services, name).catch(() => false)) return name;
  return undefined;
}

const storageFull = (name: string) =>
  msg`[guest.storageFull] the storage '${name}' is full. Free some space on it or move the guest's disks to another storage, and repeat the action`;

/** Throws 'no-space' if a storage of the volumes is full, even after it has given up its trash. */
export async function assertStoragesNotFull(services: Services, volids: readonly string[]): Promise<void> {
  for (;;) {
    const name = await findFullStorage(services, volids);
    if (name === undefined) return;
    if (!(await services.storage.makeRoom(name))) throw new RyokanError('no-space', storageFull(name));
  }
}

/** Runs work that writes to the volumes. If a write fails and one of their storages is full, rejects with 'no-space'. */
export async function explainingFullStorage<T>(
  services: Services,
  volids: readonly string[],
  work: () => Promise<T>,
): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const isUnexplained = !(cause instanceof RyokanError) || ['failed', 'unsupported'].includes(cause.code);
    const name =
      isUnexplained && writeFailure.test(messageOf(cause)) && (await findFullStorage(services, volids));
    if (!name) throw cause;
    throw new RyokanError('no-space', msg`[guest.storageFullCause] ${storageFull(name)} (${textOf(cause)})`, {
      cause,
    });
  }
}
