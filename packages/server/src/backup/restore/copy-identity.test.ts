/** Tests when a restored guest gets a new identity. */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { planCopyIdentity, withDisconnected } from './copy-identity.ts';

const [uid, otherUid] = ['a', 'b'].map((digit) => `meta: uid=${digit.repeat(32)}`);
const net = 'net0: name=eth0,hwaddr=BC:24:11:00:00:01,ip=192.0.2.5/24';
const saved = { meta: `uid=${'a'.repeat(32)}`, net0: net.slice('net0: '.length) };
const copy = { unique: true, disconnected: [] };

test.each([
  ['the original is gone', { 100: otherUid }, undefined, { unique: false }],
  [
    'the original is on another node',
    { 100: `${uid}\n${net}` },
    undefined,
    { ...copy, disconnected: ['net0'] },
  ],
  ['the original has other addresses now', { 100: uid }, undefined, copy],
  [
    'another guest has the MAC address',
    { 100: `${otherUid}\nnet1: name=a,hwaddr=bc:24:11:00:00:01` },
    undefined,
    copy,
  ],
  ['it replaces an earlier copy', { 100: uid, 101: otherUid }, undefined, copy],
  [
    'it replaces the original',
    { 100: `${otherUid}\n${net}`, 101: `${uid}\n${net}` },
    undefined,
    { unique: false },
  ],
  ['the request has unique=0', { 100: `${uid}\n${net}` }, false, { unique: false }],
])('plans the identity of a restored guest if %s', async (_name, guests, unique, expected) => {
  const store = new MemoryStore();
  for (const [vmid, text] of Object.entries(guests))
    await registerGuest(store, 'lxc', 'pve2', Number(vmid), `${text}\n`, 'test');
  const task = { log() {}, warn() {} };
  expect(planCopyIdentity(store, { vmid: 101, unique, changes: {} }, saved, task)).toEqual(expected);
});

test('disconnects only the given network devices', () => {
  const properties = { net0: 'name=a,link_down=0,tag=2', net1: 'name=b' };
  expect(withDisconnected(properties, ['net0'])).toEqual({
    net0: 'name=a,tag=2,link_down=1',
    net1: 'name=b',
  });
});
