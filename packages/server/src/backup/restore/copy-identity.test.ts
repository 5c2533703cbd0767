/** Tests when a restored guest gets a new identity. */
import { expect, test } from 'vitest';
import { MemoryStore } from '../../config-store/memory-store.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { planCopyIdentity, withDisconnected, withOwnIdentifiers } from './copy-identity.ts';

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

test("keeps a VM's own identifiers in the config of another VM", async () => {
  const configOf = (digit: number) => ({
    meta: `uid=${String(digit).repeat(32)}`,
    net0: `virtio=BC:24:11:00:00:0${digit},bridge=vmbr0`,
    smbios1: `uuid=00000000-0000-0000-0000-00000000000${digit}`,
    vmgenid: `11111111-0000-0000-0000-00000000000${digit}`,
  });
  const store = new MemoryStore();
  for (const digit of [0, 1]) {
    const lines = Object.entries(configOf(digit)).map(([key, value]) => `${key}: ${value}\n`);
    await registerGuest(store, 'qemu', 'pve1', 200 + digit, lines.join(''), 'test');
  }
  const backup = { ...configOf(0), net1: 'e1000=BC:24:11:00:00:09' };
  const task = { log() {}, warn() {} };
  expect(withOwnIdentifiers(store, 200, backup, task)).toEqual(backup);
  expect(withOwnIdentifiers(store, 201, backup, task)).toEqual({
    ...configOf(1),
    meta: backup.meta,
    net1: expect.stringMatching(/^e1000=(?!BC:24:11:00:00:09).{17}$/),
  });
});
