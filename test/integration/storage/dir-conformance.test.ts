/**
 * Runs the storage driver conformance suite against the `dir` driver, using the real qemu-img.
 *
 * @module-tag safety
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { createDirDriver } from '../../../packages/server/src/storage/drivers/dir/dir.ts';
import {
  type ConformanceSubject,
  driverConformance,
  twoNodeChecks,
} from '../../../packages/server/src/storage/testing/driver-conformance.ts';
import { storageSubject } from '../../support/storage/storage-subject.ts';

async function subject(properties: Record<string, string> = {}): Promise<ConformanceSubject> {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-dir-'));
  const config = { storage: 'local', type: 'dir', properties: { path, ...properties } };
  const driver = createDirDriver(config);
  const formatOf = async (name: string) => (await driver.info(name)).format.replace('luks', 'raw');
  return {
    driver,
    other: createDirDriver(config),
    poke: async (name, offset, byte) => {
      const command = `write -q -P ${byte} ${offset} 4k`;
      await run('qemu-io', ['-f', await formatOf(name), '-c', command, driver.path(name)]);
    },
    peek: async (name, offset) => {
      const args = ['-r', '-f', await formatOf(name), '-c', `read -v ${offset} 512`, driver.path(name)];
      const { stdout } = await run('qemu-io', args);
      return Number.parseInt(/^[0-9a-f]+:\s+([0-9a-f]{2})/m.exec(stdout)?.[1] ?? '', 16);
    },
    cleanup: () => rm(path, { recursive: true }),
  };
}

driverConformance('dir', () => subject());
driverConformance('dir with qcow2 as the default format', () =>
  subject({ format: 'qcow2', preallocation: 'metadata' }),
);
driverConformance('dir with snapshots as volume chains', () =>
  subject({ format: 'qcow2', 'snapshot-as-volume-chain': '1' }),
);
driverConformance('shared dir', async () => {
  const path = await mkdtemp(join(tmpdir(), 'ryokan-dir-'));
  const config = { storage: 'shared', type: 'dir', properties: { path, shared: '1' } };
  return storageSubject(
    () => createDirDriver(config),
    () => rm(path, { recursive: true }),
  );
}, [twoNodeChecks]);
