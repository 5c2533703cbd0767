/** Lets the file system of the data folder fail under a running node. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { run } from '../../../packages/server/src/host/process/exec.ts';
import { httpReceiver } from '../../../packages/server/src/notifications/testing/notification-testbed.ts';
import { failExt4, shutDownExt4 } from '../../support/node/breakages.ts';
import { startNode } from '../../support/node/node.ts';
import { SmallFileSystem } from '../../support/storage/small-file-system.ts';

test('sends one alert although the data folder can be neither written nor read', async () => {
  const folder = await mkdtemp('/tmp/ry-system-');
  await run('chmod', ['755', folder]);
  const disk = new SmallFileSystem(join(folder, 'fs'), 2048);
  onTestFinished(async () => {
    disk.remove();
    await rm(folder, { recursive: true });
  });
  const [node, chat] = await Promise.all([startNode({ dataDir: join(disk.path, 'data') }), httpReceiver()]);
  const pid = await node.daemonPid();
  onTestFinished(() => void process.kill(pid, 'SIGKILL'));
  const admin = await node.admin();
  onTestFinished(() => admin.close());
  await admin.call('POST', '/cluster/notifications/endpoints/webhook', {
    name: 'chat',
    method: 'post',
    url: chat.url,
    body: btoa('{{message}}'),
  });
  await admin.call('PUT', '/cluster/notifications/matchers/default-matcher', { target: 'chat' });
  const refresh = () => admin.call('POST', '/cluster/health/refresh');
  await refresh();
  await failExt4(disk.path);
  await shutDownExt4(disk.path);
  const alerts = () => chat.received.filter(({ body }) => body.includes('data-folder-read-only'));
  for (let round = 0; round < 3; round++) {
    await refresh();
    await vi.waitFor(() => expect(alerts()).toHaveLength(1), 30_000);
  }
}, 300_000);
