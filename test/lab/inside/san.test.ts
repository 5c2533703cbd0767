/** Runs in the node of test/lab/san.test.ts, where the volume groups `iscsi` and `nvmeof` are on the array. */
import { describe, expect, it } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testServices } from '../../../packages/server/src/node/testing/services.ts';
import { createLvmDriver } from '../../../packages/server/src/storage/drivers/lvm/lvm.ts';
import { assertNoQueuedWrites } from '../../../packages/server/src/storage/san/outage.ts';
import { twoNodeChecks } from '../../../packages/server/src/storage/testing/conformance-two-nodes.ts';
import { driverConformance } from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { minimalDriverHost, storageSubject } from '../../support/storage/storage-subject.ts';
import { nodeSwitch } from './backends.ts';

for (const group of ['iscsi', 'nvmeof']) {
  const config = { storage: group, type: 'lvm', properties: { vgname: group, shared: '1' } };
  const createDriver = () => createLvmDriver(config, minimalDriverHost('/run/san-test'));
  const removeVolumes = async () => {
    await nodeSwitch(group)();
    await run('lvremove', ['--force', group]);
  };
  driverConformance(group, async () => storageSubject(createDriver, removeVolumes, nodeSwitch(group)), [
    twoNodeChecks,
  ]);

  describe(group, () => {
    const handOver = async () => {
      const services = testServices();
      await services.store.commit([], [{ path: 'storage.cfg', text: `lvm: san\n\tvgname ${group}\n` }]);
      await assertNoQueuedWrites(services, [{ volid: 'san:vm-200-disk-0' }]);
    };
    it('keeps a guest whose writes are queued', () =>
      expect(handOver()).rejects.toThrow('may still hold writes'));
    it('releases a guest whose writes have ended', handOver);
  });
}
