import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { readUserConfig } from '../access/access-documents.ts';
import type { Caller } from '../access/caller.ts';
import { privilegesOnPath } from '../access/permissions.ts';
import { newConfigFile } from '../guests/core/config/config-file.ts';
import { claimGuest, readGuest, registerGuest, writeGuest } from '../guests/core/guest-store.ts';
import { testServices } from '../node/testing/services.ts';
import { tinyArchiveName } from './builders/provide.ts';
import { assertImageNameFree } from './images/save.ts';
import { requireOffer } from './offers.ts';

/** Ann controls guests 150 to 152 and the storage `hers`. Bob may clone guest 150. */
const users = `user:root@pam:1:0::::::
user:ann@pve:1:0::::::
user:bob@pve:1:0::::::
pool:ann::150,151,152::
acl:1:/pool/ann:ann@pve:PVEVMAdmin:
acl:1:/storage/hers:ann@pve:PVEDatastoreAdmin:
acl:1:/vms/150:bob@pve:PVETemplateUser:
`;

async function setUp(volids: string[] = []) {
  const services = testServices({
    storage: {
      configs: () =>
        ['hers', 'local'].map((storage) =>
          partial({ storage, type: 'dir', properties: { content: 'import,vztmpl' } }),
        ),
      config: () => partial({ type: 'dir' }),
      list: async (storage, { content } = {}) =>
        volids
          .filter((volid) => volid.startsWith(`${storage}:${content}/`))
          .map((volid) => partial({ volid })),
    },
  });
  const { store } = services;
  await store.commit([], [{ path: 'user.cfg', text: users }]);
  const callerOf = (user: string) =>
    partial<Caller>({
      user,
      can: (path, privileges, any) =>
        privileges[any ? 'some' : 'every']((privilege) =>
          privilegesOnPath(readUserConfig(store), user, path).set.has(privilege),
        ),
    });
  return {
    template: (vmid: number, name: string, author: string, node = 'pve1') =>
      registerGuest(store, 'qemu', node, vmid, `name: ${name}\ntemplate: 1\n`, author),
    /** Makes the writes of `qm create --template 1`. */
    async create(vmid: number, name: string, author: string) {
      await claimGuest(store, 'qemu', 'pve1', vmid, author);
      const claimed = readGuest(store, 'qemu', 'pve1', vmid);
      await writeGuest(store, claimed, newConfigFile({ name, template: '1' }), 'create');
    },
    resolve: (image: string, user = 'root@pam', container = false) =>
      requireOffer(services, callerOf(user), { node: 'pve1', image, name: 'web', container }),
    assertFree: (name: string) => assertImageNameFree(services, callerOf('root@pam'), name),
  };
}

test("keeps a user's templates from replacing the built-in image and uploads", async () => {
  const { template, resolve } = await setUp(['local:import/company.qcow2']);
  await template(150, 'tiny', 'ann@pve');
  await template(151, 'company', 'ann@pve');
  expect((await resolve('tiny')).source.kind).toBe('cloud');
  expect((await resolve('tiny', 'bob@pve')).source.kind).toBe('cloud');
  expect((await resolve('company')).image).toBe('local:import/company.qcow2');
  expect((await resolve('company', 'ann@pve')).image).toBe('151');
});

test('distrusts the template of a user who has lost access to it', async () => {
  const { template, resolve } = await setUp();
  await template(160, 'tiny', 'ann@pve!token');
  expect((await resolve('tiny')).source.kind).toBe('cloud');
});

test('attributes a guest that was created as a template to its creator', async () => {
  const { create, resolve } = await setUp();
  await create(160, 'golden', 'ann@pve');
  await create(900, 'golden', 'root@pam');
  expect((await resolve('golden')).image).toBe('900');
});

test('does not let a template of unknown origin replace an upload', async () => {
  const { template, resolve } = await setUp(['local:import/company.qcow2']);
  await template(160, 'company', 'migration');
  await expect(resolve('company')).rejects.toMatchObject({
    errors: { image: expect.stringContaining('local:import/company.qcow2, 160') },
  });
});

test("leaves a name to the administrator's template, even if a user had it first or has it on this node", async () => {
  const { template, resolve, assertFree } = await setUp();
  await template(150, 'golden', 'ann@pve');
  await expect(resolve('golden')).rejects.toMatchObject({
    errors: { image: expect.stringContaining('VMID: 150') },
  });
  await assertFree('golden');
  await template(900, 'golden', 'root@pam', 'pve2');
  await expect(resolve('golden')).rejects.toMatchObject({
    errors: { node: expect.stringContaining('pve2') },
  });
  await template(901, 'golden', 'root@pam');
  expect((await resolve('golden')).image).toBe('901');
  expect((await resolve('150')).image).toBe('150');
});

test("finds a template that was shared with the caller, or that the caller has saved in a user's pool", async () => {
  const { template, resolve } = await setUp();
  await template(150, 'golden', 'ann@pve');
  await template(151, 'silver', 'root@pam');
  expect((await resolve('golden', 'bob@pve')).image).toBe('150');
  expect((await resolve('silver')).image).toBe('151');
});

test("ignores a user's upload with the file name of a container image", async () => {
  const { resolve } = await setUp([`hers:vztmpl/${tinyArchiveName}`]);
  expect((await resolve('tiny', 'root@pam', true)).source).toEqual({
    kind: 'container',
    file: tinyArchiveName,
  });
});
