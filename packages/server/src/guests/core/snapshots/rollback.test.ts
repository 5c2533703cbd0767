/** @module-tag safety */
import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { guestDrivers } from '../../drivers.ts';
import { registerGuest } from '../guest-store.ts';
import { rollbackGuest } from './rollback.ts';

test('does not roll back a guest that a waiting task started after the rollback had stopped it', async () => {
  const store = new MemoryStore();
  await registerGuest(store, 'qemu', 'pve1', 100, 'parent: one\n\n[one]\nsnaptime: 1\n', 'test');
  let isRunning = false;
  const locks = {
    with<T>(_name: string, work: () => Promise<T>) {
      isRunning = true;
      return work();
    },
  };
  const stop = async () => {
    isRunning = false;
  };
  const driver = { ...guestDrivers.qemu, lifecycle: { isRunning: () => isRunning, stop } };
  const runningAtRollback: boolean[] = [];
  const undo = () => runningAtRollback.push(isRunning);
  const lines: string[] = [];
  const log = (line: unknown) => lines.push(String(line));
  const task = { signal: new AbortController().signal, user: 'test', undo, log, keep() {} };
  const services = { store, locks, settings: { node: 'pve1' } };
  await rollbackGuest(testServices(services), partial(driver), 100, 'one', testTask(task), {
    permanent: true,
  });
  expect(runningAtRollback).toEqual([false, false]);
  expect(lines).toEqual(["VM 100 has been rolled back to the snapshot 'one'"]);
});
