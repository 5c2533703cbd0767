import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { backupState, updateBackupState } from './guest-state.ts';

const path = 'backup-state/100.json';
const failure = { time: 3, problem: 'full' };

async function storeOfEarlierRelease() {
  const store = new MemoryStore();
  const stored = {
    storedOn: { nas: 1, usb: 2 },
    failedOn: { usb: failure, far: failure },
    sameDiskOn: { nas: false },
    unknown: 1,
  };
  await store.commit([], [{ path, text: JSON.stringify(stored) }]);
  return store;
}

test('reads the state as one row per destination', async () => {
  expect(backupState(await storeOfEarlierRelease(), 100).destinations).toEqual({
    nas: { storedAt: 1, sharesDisk: false },
    usb: { storedAt: 2, failure },
    far: { failure },
  });
});

test('keeps the stored format and the other rows when two runs record their results at once', async () => {
  const store = await storeOfEarlierRelease();
  await Promise.all([
    updateBackupState(store, 100, { destinations: { usb: { storedAt: 4, failure: undefined } } }),
    updateBackupState(store, 100, { destinations: { nas: { failure } } }),
  ]);
  expect(JSON.parse(store.get(path)?.text ?? '')).toEqual({
    storedOn: { nas: 1, usb: 4 },
    failedOn: { nas: failure, far: failure },
    sameDiskOn: { nas: false },
    unknown: 1,
  });
});
