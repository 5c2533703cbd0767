import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import type { Caller } from '../access/caller.ts';
import { registerGuest } from '../guests/core/guest-store.ts';
import { testServices } from '../node/testing/services.ts';
import { tinyArchiveName } from './builders/provide.ts';
import { listOffers, requireOffer } from './offers.ts';

/** Launches `golden` on pve1, with one template of that name for each of the nodes. The VMIDs start at 900. */
async function offerAmong(...nodes: string[]) {
  const services = testServices({ storage: { configs: () => [] } });
  for (const [index, node] of nodes.entries())
    await registerGuest(services.store, 'qemu', node, 900 + index, 'name: golden\ntemplate: 1\n', 'root@pam');
  const caller = partial<Caller>({ user: 'root@pam', can: () => true });
  return requireOffer(services, caller, { node: 'pve1', image: 'golden', name: 'web' });
}

test("chooses the node's own template among those with the same name", async () => {
  expect((await offerAmong('pve2', 'pve1', 'pve3')).image).toBe('901');
});

test("lists the node's own templates if several of them have the name", async () => {
  await expect(offerAmong('pve1', 'pve2', 'pve1')).rejects.toMatchObject({
    errors: { image: expect.stringContaining('VMIDs 900, 902') },
  });
});

test('names the node of a template that is only elsewhere', async () => {
  await expect(offerAmong('pve2')).rejects.toMatchObject({
    errors: { node: expect.stringContaining("on node 'pve2'") },
  });
});

test('lists tiny once for each type, also after its template file was stored', async () => {
  const volid = `local:vztmpl/${tinyArchiveName}`;
  const local = { storage: 'local', type: 'dir', properties: { content: 'vztmpl' } };
  const services = testServices({
    storage: {
      configs: () => [local],
      list: async (_storage: string, filter?: { content?: string | undefined }) =>
        filter?.content === 'vztmpl' ? [{ volid }] : [],
    },
  });
  const caller = partial<Caller>({ user: 'root@pam', can: () => true });
  const { offers } = await listOffers(services, caller);
  expect(offers.filter(({ image }) => image.includes('tiny'))).toMatchObject([
    { type: 'qemu', image: 'tiny' },
    { type: 'lxc', image: 'tiny', volid },
  ]);
  const request = { node: 'pve1', image: volid, name: 'web', container: true };
  expect((await requireOffer(services, caller, request)).image).toBe(volid);
});
