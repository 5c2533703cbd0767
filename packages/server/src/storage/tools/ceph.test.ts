import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it, onTestFinished, vi } from 'vitest';
import * as files from '../../host/files.ts';
import * as tools from '../../host/process/tools.ts';
import { cpuSlowdown } from '../../util/slowdown.ts';
import type { DriverHost } from '../core/driver.ts';
import { CephClient } from './ceph.ts';
import { managedConfHeader } from './managed-ceph.ts';

it.each([
  ['ls', 20_000],
  ['rollback', undefined],
])('runs rbd snap %s with the timeout %s', async (command, timeoutMs) => {
  const run = vi.spyOn(tools, 'runTool').mockResolvedValue({ code: 0, stdout: '', stderr: '' });
  onTestFinished(() => run.mockRestore());
  const host = partial<DriverHost>({ runFolder: '/nonexistent', secret: () => undefined });
  await new CephClient({ storage: 'ceph', type: 'rbd', properties: {} }, host).run('rbd', [
    'snap',
    command,
    'disk',
  ]);
  const timeout = run.mock.lastCall?.[2]?.timeout;
  expect(typeof timeout === 'object' ? timeout.ms() : timeout).toBe(timeoutMs && timeoutMs * cpuSlowdown());
});

it.each([
  ['withholds the managed admin key from an external cluster', managedConfHeader, '192.0.2.11', false],
  ['keeps the key of a storage that names the managed monitors', managedConfHeader, '192.0.2.1:6789', true],
  ['uses a key that the administrator has put in /etc/ceph', '', '192.0.2.11', true],
])('%s', async (_title, header, monhost, isCopied) => {
  const texts: Record<string, string> = {
    '/etc/ceph/ceph.conf': `${header}[global]\n\tmon_host = [v2:192.0.2.1:3300/0,v1:192.0.2.1:6789/0]\n`,
    '/etc/ceph/ceph.client.admin.keyring': 'admin key',
  };
  onTestFinished(() => void vi.restoreAllMocks());
  vi.spyOn(files, 'readTextIfPresent').mockImplementation((path) => texts[path]);
  vi.spyOn(files, 'ensureDir').mockResolvedValue('/nonexistent');
  const write = vi.spyOn(files, 'writeFileAtomic').mockResolvedValue();
  const host = partial<DriverHost>({ runFolder: '/nonexistent', secret: () => undefined });
  await new CephClient({ storage: 'ceph', type: 'rbd', properties: { monhost } }, host).writeConfiguration();
  expect(write.mock.calls.some(([, text]) => text === 'admin key')).toBe(isCopied);
});
