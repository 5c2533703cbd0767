import { expect, it } from 'vitest';
import { DelayedStore } from '../../../config-store/testing/delayed-store.fixture.ts';
import { clusterFirewall, readDocument } from '../documents.ts';
import { createOrRenameSecurityGroup } from './groups.ts';
import { listSections } from './named-sections.ts';

it('creates all security groups that are requested at the same time', async () => {
  const store = new DelayedStore();
  const names = Array.from({ length: 30 }, (_, i) => `group${i}`);
  await Promise.all(names.map((name) => createOrRenameSecurityGroup(store, name, {}, 'root@pam')));
  expect(listSections(readDocument(store, clusterFirewall), 'group')).toHaveLength(names.length);
});
