import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { dataPaths } from '../host/paths.ts';
import { createHighAvailability } from './service.ts';

test('stops the watchdog before a node without quorum shuts down', async () => {
  const paths = dataPaths(mkdtempSync(join(tmpdir(), 'ryokan-ha-')));
  onTestFinished(() => rmSync(paths.root, { recursive: true }));
  mkdirSync(paths.run, { recursive: true });
  writeFileSync(join(paths.run, 'no-quorum'), JSON.stringify({ time: Date.now(), missing: [] }));
  const store = new MemoryStore();
  await store.commit([], [{ path: 'ha/manager_status', text: '{"service_status":{}}' }]);
  const services = { store, paths, settings: { node: 'pve1' }, membership: {} };
  const ha = createHighAvailability(services as never, {} as never);
  vi.spyOn(ha.env.protection, 'guard', 'get').mockReturnValue({ phase: 'idle' } as never);
  const release = vi.spyOn(ha.env.protection, 'release').mockResolvedValueOnce(false).mockResolvedValue(true);
  expect(await ha.leave('poweroff', 1000)).toBe(false);
  expect(await ha.leave('poweroff', 1000)).toBe(true);
  expect(release).toHaveBeenLastCalledWith(false);
});
