import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { readMounts } from '../mount-table.ts';
import { addEntries, assertNotUsedByConfined, launchConfined, removeUnusedEntries } from './confine.ts';
import { signalProcess } from './terminate.ts';

test.skipIf(process.getuid?.() !== 0)(
  'counts a mount as busy while a confined process has one of its files',
  async () => {
    const folder = mkdtempSync(join(tmpdir(), 'ryokan-confine-'));
    const file = join(folder, 'storage', 'disk');
    mkdirSync(join(folder, 'storage'));
    writeFileSync(file, '');
    const entries = ['/usr', '/lib', '/lib64'].map((path) => ['read', path] as const);
    const confinement = { account: { uid: 65_534, gid: 65_534 }, group: 65_534, entries };
    const options = { pidFile: join(folder, 'pid'), hasGate: true };
    const launched = await launchConfined(confinement, ['sleep', '60'], options);
    const confined = launched.process ?? expect.unreachable();
    onTestFinished(() => {
      signalProcess(confined, 'SIGKILL');
      rmSync(folder, { recursive: true });
    });
    await launched.passGate?.(async () => {});

    await addEntries(confined.pid, 65_534, [['write', file, 'revocable']]);
    const bound =
      (await readMounts(confined.pid)).find(({ point }) => point === file) ?? expect.unreachable();
    const storage = { ...bound, root: join(bound.root, '..'), point: '/mnt/storage' };
    await expect(assertNotUsedByConfined(storage)).rejects.toThrow('/mnt/storage is busy');
    await removeUnusedEntries(confined.pid);
    await expect(assertNotUsedByConfined(storage)).resolves.toBeUndefined();
  },
);
