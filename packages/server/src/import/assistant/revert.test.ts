import { RyokanError } from '@ryokan/api/errors.ts';
import { expect, test } from 'vitest';
import { registerGuest, removeGuest } from '../../guests/core/guest-store.ts';
import { revertEntry } from './requests.ts';
import { root } from './testing/assistant.fixture.ts';
import {
  expectReverted,
  failAt,
  requestRevert,
  resume,
  useImportWorld,
  world,
} from './testing/current-world.fixture.ts';

useImportWorld();

test('a revert needs a confirmation, and keeps the guest running if the source is unreachable', async () => {
  const id = await world.enqueue();
  await world.run(id);
  await expect(revertEntry(world.services, root, id, false)).rejects.toThrow('stays here');
  await requestRevert(id);
  await world.run(id, failAt('before power'));
  expect([world.entry(id).state, world.isCopyRunning]).toEqual(['failed', true]);
});

test('a revert keeps the guest running if the source cannot be started, until the user switches over', async () => {
  const id = await world.enqueue();
  await world.run(id);
  world.startObstacle = 'free license';
  await requestRevert(id);
  await world.run(id);
  expect(world.entry(id).problem).toContain('free license');
  expect(world.isCopyRunning).toBe(true);
  Object.assign(world, { isCopyRunning: false, power: 'on' });
  await resume(id);
  expectReverted(id);
});

test.each(['unreadable', 'missing'])(
  "a revert keeps the guest running if the source's disk is %s",
  async (state) => {
    const id = await world.enqueue();
    await world.run(id);
    if (state === 'missing')
      world.description = { volumes: [], notes: [{ level: 'blocker', message: 'no such volume' }] };
    else world.source.probe = () => Promise.reject(new RyokanError('failed', 'no such volume'));
    await requestRevert(id);
    await world.run(id);
    expect(world.entry(id).problem).toContain('no such volume');
    expect(world.isCopyRunning).toBe(true);
  },
);

test('a revert leaves the autostart of a source disabled that fails to start', async () => {
  const id = await world.enqueue();
  await world.run(id);
  await requestRevert(id);
  await world.run(id, failAt('before start source', new RyokanError('failed', 'out of memory')));
  expect(world.entry(id).problem).toMatch(/qm unlock 120.*out of memory/);
  expect(world.hasAutostart).toBe(false);
  await resume(id);
  expectReverted(id);
});

test('a revert of a running guest starts a source that the user had shut down', async () => {
  world.power = 'off';
  const id = await world.enqueue();
  await world.run(id);
  world.isCopyRunning = true;
  await requestRevert(id);
  await world.run(id);
  expectReverted(id);
});

test('a revert during the shutdown waits until the source is off, and then starts it', async () => {
  const id = await world.enqueue();
  await world.run(id, failAt('before shutdown'));
  await requestRevert(id);
  let queries = 0;
  await world.run(id, (point) => {
    if (point === 'after power' && ++queries === 1) world.power = 'off';
  });
  expectReverted(id);
});

test('a revert does not start the source beside a guest that has replaced the imported one', async () => {
  const net0 = 'virtio=00:50:56:00:00:01,bridge=vmbr0';
  world.description = { config: { scsi0: 'old:disk', net0 }, nics: [{ key: 'net0', network: 'vmbr0' }] };
  const id = await world.enqueue();
  await world.run(id);
  const { store, settings } = world.services;
  await removeGuest(store, 'qemu', settings.node, 120, 'test');
  await registerGuest(store, 'qemu', settings.node, 110, `net0: ${net0}\n`, 'test');
  world.isCopyRunning = false;
  world.otherRunning.add(110);
  await requestRevert(id);
  await world.run(id);
  expect([world.entry(id).problem, world.power]).toEqual([expect.stringContaining('guest 110'), 'off']);
  world.otherRunning.clear();
  await resume(id);
  expect([world.entry(id).state, world.power]).toEqual(['done', 'on']);
});
