import { expect, it } from 'vitest';
import { DelayedStore } from '../../../config-store/testing/delayed-store.fixture.ts';
import { clusterFirewall, readDocument } from '../documents.ts';
import { changeDocument } from './change.ts';
import { createOrRenameGroup } from './groups.ts';
import { listSections } from './named-sections.ts';

it('creates all security groups that are requested at the same time', async () => {
  const store = new DelayedStore();
  const names = Array.from({ length: 30 }, (_, i) => `group${i}`);
  const target = { store, path: clusterFirewall, caller: { user: 'root@pam', can: () => true } };
  await Promise.all(
    names.map((name) => changeDocument(target, (document) => createOrRenameGroup(document, name, {}))),
  );
  expect(listSections(readDocument(store, clusterFirewall), 'group')).toHaveLength(names.length);
});
