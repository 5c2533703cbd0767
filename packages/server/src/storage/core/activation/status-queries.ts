/** Keeps a storage that does not respond from blocking the callers that ask for its status. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { deadline } from '../../../util/deadline.ts';
import type { StorageStatus } from '../driver.ts';
import type { DriverCache } from './driver-cache.ts';

/** Timeout for querying the usage of a storage. Listing all storages blocks for up to this long. */
const statusTimeout = deadline(15_000, 'load');

export class StatusQueries {
  /** Storages whose status query timed out and is still pending. */
  private readonly unresponsive = new Set<string>();

  constructor(private readonly drivers: DriverCache) {}

  /**
   * Queries the status of a storage with a timeout. After a timeout, further calls fail immediately until the
   * pending query completes.
   */
  query(storage: string): Promise<StorageStatus & { readonly shared: boolean }> {
    const timeoutError = new RyokanError(
      'state',
      msg`[storage.noAnswer] storage '${storage}' does not respond. Check its disks and its server`,
    );
    if (this.unresponsive.has(storage)) return Promise.reject(timeoutError);
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.unresponsive.add(storage);
        reject(timeoutError);
      }, statusTimeout.ms());
      const query = async () => {
        const driver = await this.drivers.driver(storage);
        return { shared: driver.capabilities.shared, ...(await driver.status()) };
      };
      const onSettled = () => {
        clearTimeout(timer);
        this.unresponsive.delete(storage);
      };
      query().then(resolve, reject).finally(onSettled);
    });
  }
}
