/** A node within a test process, because a daemon with its workers takes minutes to start under emulation. */
import { writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { ensureDir, readTextIfPresent } from '../../../packages/server/src/host/files.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { testServices, testTask } from '../../../packages/server/src/node/testing/services.ts';
import { listLuns } from '../../../packages/server/src/procedures/san/luns.ts';
import { rescan } from '../../../packages/server/src/procedures/san/rescan.ts';
import { volumeGroups } from '../../../packages/server/src/storage/core/config/scan.ts';
import { createStorageManager } from '../../../packages/server/src/storage/core/configured-storages.ts';
import { createLvmDriver } from '../../../packages/server/src/storage/drivers/lvm/lvm.ts';
import { readReport } from '../../../packages/server/src/storage/hardware/san/report.ts';
import { minimalDriverHost, storageSubject } from '../../support/storage/storage-subject.ts';

export const store = new MemoryStore();
export const context = { store, paths: dataPaths('/srv/node'), node: hostname(), author: 'test' };
export const storage = createStorageManager({ ...context, log: testServices().log });
export const services = testServices({
  store,
  paths: context.paths,
  storage,
  settings: { node: context.node },
  membership: { catchUp: async () => {} },
});
export const task = testTask({ warn: (warning) => console.log(`warning: ${warning}`) });

/** The documents that the two nodes share. */
export const documents = ['storage.cfg', 'multipath.cfg'];

/** Keeps the configuration in files, so that it survives the reset of the machine. */
export async function openStore(): Promise<void> {
  await ensureDir(context.paths.qemuRun);
  for (const path of documents) {
    await store.commit([], [{ path, text: readTextIfPresent(`/srv/${path}`) ?? '' }]);
    store.watch(path, () => writeFileSync(`/srv/${path}`, store.get(path)?.text ?? ''));
  }
}

export const sh = async (script: string): Promise<string> =>
  (await run('bash', ['-ec', script])).stdout.trim();

export const subjectOf = (id: string) =>
  storageSubject(
    () => createLvmDriver(storage.config(id), minimalDriverHost('/run/san-test')),
    async () => {},
  );

const subjects = new Map<string, ReturnType<typeof subjectOf>>();

/** What a node does at the request of the other one. The first four are named after their API paths. */
export const operations = {
  report: () => readReport(services),
  luns: () => listLuns(services),
  lvm: () => volumeGroups(),
  rescan: () => rescan(services, task).then(() => 'UPID'),
  /** Calls `peek`, `poke` or a method of the driver. The driver is kept, with whatever it has cached. */
  async volume(id: string, method: string, ...args: unknown[]): Promise<unknown> {
    const subject = subjects.get(id) ?? subjectOf(id);
    subjects.set(id, subject);
    const owner = method in subject ? subject : subject.driver;
    return Reflect.apply(Reflect.get(owner, method), owner, args);
  },
};
