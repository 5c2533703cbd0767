import { afterEach, beforeEach, expect, test } from 'vitest';
import { Testbed } from '../../../api/handlers/storage/testing/storage-testbed.ts';
import { runDryRun, withDryRunSupport } from '../../../config-store/dry-run.ts';
import { planClone } from '../../core/copy/clone.ts';
import { registerGuest } from '../../core/guest-store.ts';
import { lxcDriver } from '../driver.ts';
import { missingFeature } from '../features.ts';

let bed: Testbed;
beforeEach(async () => {
  bed = await Testbed.make();
});
afterEach(() => bed.cleanup());

const register = (text: string) => registerGuest(bed.services.store, 'lxc', 'pve1', 100, text, 'test');
const plan = () => planClone(bed.services, lxcDriver, { vmid: 100, newid: 101 });

test('leaves a directory of the node out of a clone, and says so in the dry run', async () => {
  const { services } = bed;
  const rootfs = await services.storage.allocate('local', { vmid: 100, format: 'raw', size: 1024 ** 2 });
  const mp1 = '/mnt/host,mp=/srv';
  await register(`mp1: ${mp1}\nrootfs: ${rootfs}\n`);
  expect((await plan()).properties).toEqual({ rootfs });
  expect((await runDryRun(withDryRunSupport(services.store), plan)).effects).toEqual([
    "mp1 is left out of the clone, because '/mnt/host' belongs to the node",
  ]);
  expect(await missingFeature(services, 100, { rootfs, mp1 }, 'copy')).toBeUndefined();
});

test('refuses to clone a container whose root is a directory of the node', async () => {
  await register('rootfs: /srv/root\n');
  await expect(plan()).rejects.toThrow('not a volume of a storage');
});
