/** A node within the test process, because a daemon with its workers takes minutes to start under emulation. */
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { ClusterClient } from '../../../packages/server/src/cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { ensureDir, readTextIfPresent } from '../../../packages/server/src/host/files.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { listLuns } from '../../../packages/server/src/node/san/luns.ts';
import { rescan } from '../../../packages/server/src/node/san/rescan.ts';
import { testServices, testTask } from '../../../packages/server/src/node/testing/services.ts';
import { readReport } from '../../../packages/server/src/storage/san/report.ts';
import { volumeGroups } from '../../../packages/server/src/storage/scan.ts';
import { createStorageManager } from '../../../packages/server/src/storage/storage-manager.ts';

export const store = new MemoryStore();
export const context = { store, paths: dataPaths('/srv/node'), node: 'pve1', author: 'test' };
export const storage = createStorageManager({ ...context, log: testServices().log });
export const services = testServices({
  store,
  paths: context.paths,
  storage,
  membership: { catchUp: async () => {} },
});
export const task = testTask({ warn: (warning) => console.log(`warning: ${warning}`) });

const responses: Record<string, () => Promise<unknown>> = {
  report: () => readReport(services),
  luns: () => listLuns(services),
  lvm: volumeGroups,
  rescan: () => rescan(services, task).then(() => 'UPID'),
};
export const client = Object.assign(
  new ClusterClient({ transport: async (_node, { path }) => responses[path.split('/').at(-1) ?? '']?.() }),
  { waitForTask: async () => {} },
);

/** Keeps the configuration in files, so that it survives the reset of the machine. */
export async function openStore(): Promise<void> {
  await ensureDir(context.paths.qemuRun);
  for (const path of ['storage.cfg', 'multipath.cfg']) {
    await store.commit([], [{ path, text: readTextIfPresent(`/srv/${path}`) ?? '' }]);
    store.watch(path, () => writeFileSync(`/srv/${path}`, store.get(path)?.text ?? ''));
  }
}

export const sh = async (script: string): Promise<string> =>
  (await run('bash', ['-ec', script])).stdout.trim();

export async function onArray(script: string): Promise<string> {
  const socket = connect(23, '192.0.2.1');
  socket.write(`(set -e\n${script}\n) 2>&1 </dev/null; echo "exit $?"; exit\n`);
  const output = await text(socket);
  if (!output.endsWith('exit 0\n')) throw new Error(output);
  return output.slice(0, -'exit 0\n'.length);
}
