import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { readApprovals } from '../../config-store/documents/approvals.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import type { GuestServices } from '../../guests/core/guest-services.ts';
import { approveScript } from '../../guests/core/hookscript.ts';
import { usesToReview } from '../../guests/uses-to-review.ts';
import { createLogger } from '../../host/log.ts';
import { dataPaths } from '../../host/paths.ts';
import { requireAllowedGuestFolder } from '../../storage/core/config/allowed-directories.ts';
import { updateDefinition } from '../../storage/core/config/definitions.ts';
import { defaultStorageConfig } from '../../storage/core/config/storage-config.ts';
import { createStorageManager } from '../../storage/core/configured-storages.ts';
import { existingUses } from './approvals.ts';

let folder: string;
let services: GuestServices;

/** Sets up a data directory from a version that predates approvals. */
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'ryokan-uses-'));
  const paths = dataPaths(join(folder, 'state'));
  const store = new MemoryStore();
  const log = createLogger('test', 'silent');
  const storage = createStorageManager({ store, paths, node: 'pve1', log });
  const locks: GuestServices['locks'] = { with: (_name, work) => work(), holder: () => undefined };
  services = {
    beforeStart: async () => {},
    beforeConfigRemoval: async () => {},
    settings: { node: 'pve1', port: 8006, controlGroup: 'ryokan-test' },
    paths,
    store,
    storage,
    locks,
    log,
  };
  for (const name of ['pool', 'shared', 'mounted', 'state/storage/snippets', 'state/pki', 'state/run/qemu'])
    await mkdir(join(folder, name), { recursive: true });
  await writeFile(join(paths.storage, 'snippets/hook.sh'), '#!/bin/sh\n');
  await writeFile(join(paths.qemuRun, '101.hookscript'), 'local:snippets/gone.sh');
  const pki = `dir: keys\n\tpath ${folder}\n\tcontent-dirs snippets=state/pki\n`;
  const configs = {
    'storage.cfg': `${defaultStorageConfig(paths)}\ndir: pool\n\tpath ${folder}/pool\n\n${pki}`,
    'mapping/directory.cfg': `docs\n\tmap node=pve1,path=${folder}/shared\n`,
    'nodes/pve1/qemu-server/100.conf': 'hookscript: local:snippets/hook.sh\n',
    'nodes/pve1/lxc/200.conf': `mp0: ${folder}/mounted,mp=/srv\n`,
  };
  await store.commit(
    [],
    Object.entries(configs).map(([path, text]) => ({ path, text })),
  );
  await existingUses.run(services);
});
afterEach(() => rm(folder, { recursive: true }));

test("approves existing directories and hook scripts, except paths inside the node's state directory", async () => {
  expect((await services.storage.summary('pool')).active).toBe(true);
  expect((await services.storage.summary('keys')).active).toBe(false);
  for (const name of ['shared', 'mounted']) await requireAllowedGuestFolder(services, join(folder, name));
  await expect(requireAllowedGuestFolder(services, join(folder, 'other'))).rejects.toThrow(
    /guests cannot use/,
  );
  expect(readApprovals(services.store)?.hookscripts).toEqual({
    'local:snippets/hook.sh': { review: true, sha256: expect.stringMatching(/^[0-9a-f]{64}$/) },
    'local:snippets/gone.sh': { review: true },
  });
});

test('lists existing directories and hook scripts for review until root@pam approves each of them', async () => {
  const listed = async () => (await usesToReview(services)).map(({ kind, id }) => `${kind} ${id}`);
  expect(await listed()).toEqual([...['storage pool', 'mapping docs', 'hookscript local:snippets/hook.sh']]);
  await approveScript(services, 'local:snippets/hook.sh');
  const context = { ...services, node: 'pve1', author: 'root@pam' };
  await updateDefinition(context, 'pool', { values: {}, remove: [] });
  expect(await listed()).toEqual(['mapping docs']);
  await existingUses.run(services);
  expect(await listed()).toEqual(['mapping docs']);
});

test('approves nothing again after the approvals have been deleted', async () => {
  const writes = [
    { path: 'upgrade-steps.json', text: JSON.stringify([existingUses.name]) },
    { path: 'priv/approvals.json', text: null },
  ];
  await services.store.commit([], writes);
  await existingUses.run(services);
  await expect(requireAllowedGuestFolder(services, join(folder, 'shared'))).rejects.toThrow(
    /guests cannot use/,
  );
});
