/** @module-tag safety */
import { RyokanError } from '@ryokan/api/errors.ts';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { Testbed } from '../api/handlers/storage/testing/storage-testbed.ts';
import * as nodeCalls from '../cluster/rpc/node-calls.ts';
import { type GuestType, registerGuest } from '../guests/core/guest-store.ts';
import { loadGuest } from '../guests/guest.ts';
import { planRefusals } from '../migration/migrate.ts';
import { assertTargetCompatible } from '../migration/preflight.ts';
import { recordNameConflicts } from '../network/sdn/runtime/name-conflicts.ts';
import { freshVerdicts } from './fresh-verdicts.ts';
import { Prober } from './probes.ts';
import { arrivalProbes, requirementsOf } from './requirements.ts';

let bed: Testbed;

beforeEach(async () => {
  bed = await Testbed.make();
  vi.spyOn(nodeCalls, 'callNode').mockImplementation(async (_services, node, { path }, signal) => {
    if (node === 'silent') await new Promise((_resolve, reject) => signal?.addEventListener('abort', reject));
    if (path.includes('/network')) return [{ iface: 'vmbr0' }, { iface: 'lo' }];
    if (path.includes('/mapping')) return [];
    if (node === 'older') throw new RyokanError('not-implemented', 'not implemented');
    return new Prober(bed.services).report(arrivalProbes(bed.services, loadGuest(bed.services, 100)), 60_000);
  });
});
afterEach(async () => {
  vi.restoreAllMocks();
  await bed.cleanup();
});

async function guestWith(type: GuestType, config: string, isRunning = true) {
  await registerGuest(bed.services.store, type, 'pve1', 100, `${config}\n`, 'test');
  return { ...loadGuest(bed.services, 100), isRunning: () => isRunning };
}

test.each<[GuestType, string, boolean, string]>([
  ['lxc', 'net0: name=eth0,bridge=vmbr0', true, 'yes yes unknown'],
  ['lxc', 'net0: name=eth0,bridge=vmbr1\ndev0: /dev/null', true, 'no no unknown'],
  ['lxc', 'dev0: /dev/null', true, 'yes unknown unknown'],
  ['lxc', 'dev0: /dev/ryokan-absent', true, 'no unknown unknown'],
  ['lxc', 'dev0: /dev/ryokan-absent', false, 'yes yes yes'],
  ['lxc', 'dev0: /dev/ryokan-absent\n\n[pve:pending]\ndelete: dev0', true, 'yes yes yes'],
  ['qemu', 'scsi0: /dev/ryokan-absent,shared=1', true, 'no unknown unknown'],
  ['qemu', 'hookscript: local:snippets/absent.sh\nmemory: 4000000', true, 'yes yes yes'],
  ['qemu', 'hostpci0: mapping=gpu', false, 'no no no'],
])(
  'judges a current, an older and a silent node for %s with %j (running: %s)',
  async (type, config, isRunning, answers) => {
    const guest = await guestWith(type, config, isRunning);
    const verdicts = await freshVerdicts(bed.services, guest, ['current', 'older', 'silent'], {
      timeoutMs: 20,
    });
    expect(verdicts.map(({ answer }) => answer).join(' ')).toBe(answers);
  },
);

test('refuses a migration by the key of a missing device, but not if the target cannot check it', async () => {
  const guest = await guestWith('lxc', 'dev0: /dev/ryokan-absent');
  await expect(assertTargetCompatible(bed.services, guest, 'current')).rejects.toThrow(/^[^/]*dev0[^/]*$/);
  await assertTargetCompatible(bed.services, guest, 'older');
});

test('reports the other probes while one hangs, and does not start that one again', async () => {
  const hung = { kind: 'check', name: 'hung', run: vi.fn(() => new Promise<undefined>(() => {})) } as const;
  const prober = new Prober(bed.services);
  await prober.report([hung], 1);
  expect(await prober.report([hung, { kind: 'check', name: 'failed', run: async () => 'no' }], 1)).toEqual({
    unavailable: [],
    undetermined: ['hung'],
    refusals: { failed: { reason: 'no' } },
  });
  expect(hung.run).toHaveBeenCalledOnce();
});

test("predicts that another guest's local volume prevents a migration", async () => {
  const guest = await guestWith('qemu', 'scsi0: local:101/vm-101-disk-0.raw');
  const refusals = await planRefusals(bed.services, guest, ['pve2', 'pve3']);
  expect(String(refusals.get('pve3'))).toContain('owned by other guest');
});

test('plans the migration of a directory without a size limit without measuring it', async () => {
  const guest = await guestWith(
    'lxc',
    `rootfs: ${await bed.services.storage.allocate('local', { vmid: 100, format: 'raw', size: 2 ** 20 })}`,
  );
  const { storage } = bed.services;
  const info = storage.info.bind(storage);
  const inspect = vi
    .spyOn(storage, 'info')
    .mockImplementation(async (volid) => ({ ...(await info(volid)), size: 0 }));
  const measure = vi.spyOn(guest.driver.volumes, 'requiredImageSize');
  expect(await planRefusals(bed.services, guest, ['pve2'])).toEqual(new Map());
  expect(inspect).toHaveBeenCalled();
  expect(measure).not.toHaveBeenCalled();
});

test.each<[GuestType, string]>([
  ['lxc', 'name=eth0'],
  ['qemu', 'virtio=BC:24:11:00:00:01'],
])('rules out a node whose own interface is named like the VNet of a guest (%s)', async (type, device) => {
  // The loopback device is the only interface that every host has.
  const vnets = { ids: { lo: { type: 'vnet', zone: 'home' } } };
  const text = JSON.stringify({ version: 1, 'applied-by': 'ryokan', vnets });
  await bed.services.store.commit([], [{ path: 'sdn/.running-config', text }]);
  await recordNameConflicts(bed.services);
  const guest = await guestWith(type, `net0: ${device},bridge=lo`);
  const [verdict] = await freshVerdicts(bed.services, guest, ['current']);
  expect(String(verdict?.unmet[0]?.reason)).toContain('its own interface');
  await expect(assertTargetCompatible(bed.services, guest, 'current')).rejects.toThrow(
    'bridges of the guest: lo',
  );
  expect(requirementsOf(bed.services, guest, 'recovery').map(({ name }) => name)).toContain('vnet:100:lo');
});
