/** @module-tag safety */
import { describe, expect, test } from 'vitest';
import { releaseGuest } from '../../../backup/take/guest-lock.ts';
import { testServices, testTask } from '../../../node/testing/services.ts';
import { updateContainer } from '../../lxc/update.ts';
import { updateVm } from '../../qemu/update.ts';
import { readGuest, registerGuest, updateGuestConfigFile, writeGuest } from '../guest-store.ts';
import { beginEpoch } from '../ha-start.ts';

describe.each([
  ['lxc', updateContainer],
  ['qemu', updateVm],
] as const)('while a task holds the lock of a guest of type %s', (type, update) => {
  async function setUp(lock = 'backup') {
    const locks = { with: () => Promise.reject(new Error('lock timeout')) };
    const services = testServices({ locks, settings: { node: 'a' } });
    const { store } = services;
    await registerGuest(store, type, 'a', 100, `#old\nlock: ${lock}\nmemory: 64\n`, 'test');
    const read = () => readGuest(store, type, 'a', 100);
    const save = (set: Record<string, string>, digest?: string) => {
      const change = { set, delete: [], revert: [], force: false };
      return update(services, 100, { change, digest, author: 'ann' }, testTask());
    };
    return { store, services, read, save };
  }

  test('notes and tags are saved during a backup, and nothing else is', async () => {
    const { read, save } = await setUp();
    const { digest } = read();
    await save({ description: 'new', tags: 'web' }, digest);
    await expect(save({ description: 'stale' }, digest)).rejects.toMatchObject({ code: 'conflict' });
    await expect(save({ description: 'more', memory: '128' })).rejects.toThrow('lock timeout');
    expect(read().file.properties).toEqual({ description: 'new', tags: 'web', lock: 'backup', memory: '64' });
  });

  test('notes wait for any other task', async () => {
    const { save } = await setUp('migrate');
    await expect(save({ description: 'new' })).rejects.toThrow('lock timeout');
  });

  test('the backup restarts and unlocks the guest although labels are saved at the same time', async () => {
    const { store, services, read, save } = await setUp();
    const before = read();
    await save({ description: 'new' });
    const properties = { ...before.file.properties, memory: '128' };
    await writeGuest(store, before, { ...before.file, properties }, 'start');
    await Promise.all([save({ tags: 'db' }), beginEpoch(services, type, 100)]);
    await Promise.all([save({ tags: 'web' }), releaseGuest(services, 100)]);
    expect(read().file.properties).toEqual({ description: 'new', tags: 'web', memory: '128' });
  });

  test('a change of another key is still a conflict', async () => {
    const { store, services, read } = await setUp();
    const before = read();
    const withMemory = (memory: string) => ({
      ...before.file,
      properties: { ...before.file.properties, memory },
    });
    await updateGuestConfigFile(services, 100, 'editor', () => withMemory('256'));
    await expect(writeGuest(store, before, withMemory('128'), 'start')).rejects.toMatchObject({
      code: 'conflict',
    });
  });
});
