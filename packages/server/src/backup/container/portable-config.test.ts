import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, test } from 'vitest';
import { newConfigFile, parseConfigFile, serializeConfigFile } from '../../guests/core/config/config-file.ts';
import { registerGuest } from '../../guests/core/guest-store.ts';
import { testServices } from '../../node/testing/services.ts';
import { configTextIn } from '../../standby/trusted-view.ts';
import type { StoredBackup } from '../../storage/datastore/datastore.ts';
import { containerDocuments } from './archived-config.ts';
import { containerConfigText } from './portable-config.ts';
import { readContainerConfig } from './read-config.ts';

const meta = 'ctime=5,uid=a';
const others = { description: '[ryokan-backup]\nmeta: x', hostname: 'web', lxc: 'lxc.init.cwd: /srv' };
const properties = { ...others, meta };
const parse = (text = '') => parseConfigFile(text, 'pct.conf');
const backupOf = (text: string) => partial<StoredBackup>({ blob: async () => Buffer.from(text) });

test('backs up meta as the description of a snapshot, which Proxmox VE discards', async () => {
  const services = testServices();
  const config = serializeConfigFile(newConfigFile(properties), 'lxc');
  await registerGuest(services.store, 'lxc', services.settings.node, 100, config, 'root@pam');
  const file = parse(containerDocuments(services, 100)[0]?.text);
  expect(file.properties).toEqual(others);
  expect(file.snapshots).toEqual({ 'ryokan-backup': { description: `meta: ${meta}` } });
});

test.each([
  ['a comment', containerConfigText(properties)],
  ['an option', serializeConfigFile(newConfigFile(properties), 'lxc')],
])('restores and standby jobs read the whole config if meta is %s', async (_title, stored) => {
  const backup = backupOf(stored);
  for (const text of [await readContainerConfig(backup, 'pct.conf'), await configTextIn(backup, 'lxc')])
    expect([parse(text).properties, parse(text).snapshots]).toEqual([properties, {}]);
});
