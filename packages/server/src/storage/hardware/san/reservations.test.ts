/** @module-tag safety */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import { createDefinition, updateDefinition } from '../../core/config/definitions.ts';
import { fenceVolume, usersOfVolume } from './reservations.ts';

test('turns on persistent reservations only after a test of the array, and keeps them in later changes', async () => {
  const context = {
    store: new MemoryStore(),
    node: 'pve1',
    paths: dataPaths('/nonexistent'),
    author: 'test',
  };
  const [definition, on] = [{ vgname: 'san', nodes: 'pve2' }, { 'persistent-reservations': 1 }];
  const refusal = { errors: { 'persistent-reservations': expect.stringContaining('pass a test') } };
  await expect(createDefinition(context, 'lvm', 'san', { ...definition, ...on })).rejects.toMatchObject(
    refusal,
  );
  await createDefinition(context, 'lvm', 'san', definition);
  await expect(updateDefinition(context, 'san', { values: on, remove: [] })).rejects.toMatchObject(refusal);
  await updateDefinition(context, 'san', { values: on, remove: [], isArrayTested: true });
  const { properties } = await updateDefinition(context, 'san', { values: { ...on, shared: 1 }, remove: [] });
  expect(properties).toMatchObject({ 'persistent-reservations': '1', shared: '1' });
});

test('fails the fence of a volume that a removed node lists on an unreachable LUN', async () => {
  const context = { store: new MemoryStore(), settings: { node: 'pve1' } };
  const text = JSON.stringify({ key: '0x1', luns: { absent: ['san:vm-100-disk-0'] } });
  await context.store.commit([], [{ path: 'san-registrations/pve2', text }]);
  const policy = { isOnline: () => false, hasGivenUp: () => false };
  await expect(fenceVolume(context, 'san:vm-100-disk-0', policy)).rejects.toThrow('no path');
  await fenceVolume(context, 'san:vm-101-disk-0', policy);
});

test.each([
  ['a removed node while the option is on', '\tpersistent-reservations 1\n', {}, ['pve2']],
  ['a member after the option was turned off', '', { pve2: {} }, ['pve2']],
  ['no removed node after the option was turned off', '', {}, []],
])('locks out %s', async (_title, option, others, expected) => {
  const context = { store: new MemoryStore(), settings: { node: 'pve1' } };
  const volid = 'san:vm-100-disk-0';
  await context.store.commit(
    [],
    [
      { path: 'cluster.json', text: JSON.stringify({ nodes: { pve1: {}, ...others } }) },
      { path: 'storage.cfg', text: `lvm: san\n\tvgname san\n\tshared 1\n${option}` },
      { path: 'san-registrations/pve2', text: JSON.stringify({ key: '0x2', luns: { 36: [volid] } }) },
    ],
  );
  expect(usersOfVolume(context, volid).map(({ node }) => node)).toEqual(expected);
});
