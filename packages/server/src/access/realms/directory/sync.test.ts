import { expect, test } from 'vitest';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { syncOptions } from './sync.ts';

test('reads every spelling of the booleans in the sync defaults', () => {
  const options = new Map([['sync-defaults-options', 'enable-new=no,full=true,purge=on']]);
  expect(syncOptions(new MemoryStore(), { realm: 'corp', type: 'ldap', options }, {})).toMatchObject({
    enableNew: false,
    removeEntries: true,
    removeAcl: true,
  });
});
