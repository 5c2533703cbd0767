import { afterEach, expect, test, vi } from 'vitest';
import { readUserConfig } from '../access/access-documents.ts';
import { claimGuest, guestPath, registerGuest } from '../guests/core/guest-store.ts';
import { currentIdentity } from '../guests/core/identity.ts';
import { delegatePool } from './ceiling.ts';
import type { ClassRequest } from './change.ts';
import { requireClass, savePlan } from './documents.ts';
import { applyClass } from './reconcile.ts';
import { planRemoval, removeFromClass, resetMembers } from './removal.ts';
import { classTestbed, root } from './testing/class.fixture.ts';

afterEach(() => void vi.restoreAllMocks());

const poolid = 'school/c';
const annsPool = `${poolid}/ann`;

/** The teacher may clone every template. `warnings` returns those of all her runs as JSON. */
async function setUp() {
  const bed = await classTestbed(['ann@pve', 'bob@pve', 'sato@pve']);
  const { store, services } = bed;
  const users = store.get('user.cfg')?.text.replace(',sato@pve', '');
  const text = `${users}acl:1:/vms:sato@pve:PVETemplateUser:\nacl:1:/sdn:sato@pve:PVESDNUser:\n`;
  await store.commit([], [{ path: 'user.cfg', text }]);
  const ceiling = { poolid: 'school', teacher: 'sato@pve', storage: 'local', groups: ['students'] };
  await delegatePool(services, ceiling, root);
  const [teacher, warn] = [bed.runAs('sato@pve'), vi.fn()];
  const run = { ...teacher, task: { ...teacher.task, warn } };
  const target = () => requireClass(services, poolid);
  return {
    ...{ ...bed, run, target },
    warnings: () => JSON.stringify(warn.mock.calls),
    teach: (request: Partial<ClassRequest>) =>
      applyClass(run, { node: 'pve1', poolid, group: 'students', ...request }),
    reset: () => resetMembers(run, target(), undefined),
    uids: () => ['ann@pve', 'bob@pve'].flatMap(bed.guestsOf).map((vmid) => currentIdentity(store, vmid)?.uid),
    addTemplate: (vmid: number, lines: string, node = 'pve1') =>
      registerGuest(store, 'qemu', node, vmid, `template: 1\n${lines}`, root),
    pools: () => [...readUserConfig(store).pools.keys()].sort(),
  };
}

test('creates and resets guests that fill all quotas exactly, from larger templates', async () => {
  const { services, teach, reset, uids, addTemplate } = await setUp();
  await addTemplate(901, 'memory: 4096\nsmp: 2\ncores: 4\n');
  await delegatePool(services, { poolid: 'school', guests: 4, memory: 512, cpus: 4 }, root);
  const size = { 'guest-memory': 128, 'guest-cores': 1 };
  await teach({ image: ['900', '901'], ...size, guests: 2, memory: 256, cpus: 2 });
  const before = uids();
  await reset();
  expect(new Set([...before, ...uids()]).size).toBe(8);
});

test('uses a new template under the same VMID only after the teacher has named it again', async () => {
  const { teach, reset, uids, addTemplate, deleteGuest, warnings } = await setUp();
  await addTemplate(901, 'meta: uid=first\n');
  await teach({ image: ['901'] });
  const before = uids();
  await deleteGuest(901);
  await addTemplate(901, 'meta: uid=second\n');
  await teach({ guests: 5 });
  await expect(reset()).rejects.toThrow('has taken its VMID');
  expect(uids()).toEqual(before);
  await teach({ image: ['901'] });
  expect(warnings()).toContain('class.templateRenewed');
  await reset();
  expect(new Set([...before, ...uids()]).size).toBe(4);
});

test('records the template of a class that has no identity for it yet', async () => {
  const { store, teach, reset, target } = await setUp();
  await teach({ image: ['900'] });
  await savePlan(store, target(), { templates: undefined }, root);
  await reset();
  await teach({});
  expect(Object.keys(target().plan.templates ?? {})).toEqual(['900']);
});

test('enlarges the disks of clones on another node, also in a reset', async () => {
  const { api, teach, reset, addTemplate } = await setUp();
  await addTemplate(901, 'scsi0: local:901/base-901-disk-0.raw,size=1G\n', 'pve2');
  Object.assign(api, { guestNode: 'pve2', guestLines: 'scsi0: local:100/vm-100-disk-0.raw,size=1G\n' });
  await teach({ image: ['901'], 'guest-disk': 2 });
  await reset();
  expect(api.resizedTo).toEqual(Array(4).fill('2G'));
});

test.each(['locked', 'offline'])('deletes nothing if the template on another node is %s', async (state) => {
  const { store, api, teach, reset, uids, addTemplate, warnings } = await setUp();
  await addTemplate(901, '', 'pve2');
  await teach({ image: ['901'] });
  const before = uids();
  if (state === 'offline') api.offlineNodes.add('pve2');
  else
    await store.commit([], [{ path: guestPath('qemu', 'pve2', 901), text: 'template: 1\nlock: migrate\n' }]);
  await expect(reset()).rejects.toThrow('2 of 2');
  expect(uids()).toEqual(before);
  expect(warnings()).toContain(state);
});

test.each([false, true])(
  'keeps the pool of a member whose clone is still being created (other-guests: %s)',
  async (otherGuests) => {
    const { store, run, teach, target, pools, warnings } = await setUp();
    await teach({ image: ['900'] });
    await claimGuest(store, 'qemu', 'pve1', 500, 'ann@pve', 'clone', annsPool);
    const stored = target();
    const removal = planRemoval(store, stored, { poolid, 'other-guests': otherGuests });
    const kept = removal.items.filter((item) => item.kept).map(({ id }) => id);
    expect(kept).toEqual(['500', annsPool, poolid]);
    await removeFromClass(run, stored, removal);
    expect(pools()).toEqual(['school', poolid, annsPool]);
    expect(warnings()).toContain('class.creationKept');
  },
);

test('keeps a pool and warns if a clone was started in it after the removal was confirmed', async () => {
  const { store, run, teach, target, pools, warnings } = await setUp();
  await teach({ image: ['900'] });
  const stored = target();
  const removal = planRemoval(store, stored, { poolid });
  await claimGuest(store, 'qemu', 'pve1', 500, 'ann@pve', 'clone', annsPool);
  await removeFromClass(run, stored, removal);
  expect(pools()).toEqual(['school', poolid, annsPool]);
  expect(warnings()).toContain('class.poolKept');
});

test('keeps the pool of the class while a guest is being created in it', async () => {
  const { store, teach, remove, pools } = await setUp();
  await teach({ image: ['900'] });
  await claimGuest(store, 'qemu', 'pve1', 500, 'sato@pve', 'clone', poolid);
  await remove({ poolid }, 'sato@pve');
  expect(pools()).toEqual(['school', poolid]);
});
