/** An OpenLDAP server and an empty configuration for each test of directory realms. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach } from 'vitest';
import { readUserConfig } from '../../../packages/server/src/access/access-documents.ts';
import {
  type AccessService,
  createAccessService,
} from '../../../packages/server/src/access/access-service.ts';
import { initializeAccess } from '../../../packages/server/src/access/initialize.ts';
import { directorySettings } from '../../../packages/server/src/access/realms/directory/settings.ts';
import {
  type SyncRequest,
  storedDirectory,
  syncOptions,
  syncRealm,
} from '../../../packages/server/src/access/realms/directory/sync.ts';
import {
  createRealm,
  draftRealm,
  type RealmValues,
  requireRealm,
  setRealmSecret,
} from '../../../packages/server/src/access/realms/realm-config.ts';
import { MemoryStore } from '../../../packages/server/src/config-store/memory-store.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { baseDn, type DirectoryServer, readerDn, secret, startDirectory } from './directory-server.ts';

export const bulkUserIds = Array.from({ length: 1200 }, (_, i) => `worker${i}`);
export const hostileUserIds = ['comma,name', 'co:lon', '*', 'a)(uid=*', '@staff', 'token!x'];
export const remote = '192.0.2.7';

export let server: DirectoryServer;
export let folder: string;
export let store: MemoryStore;
export let access: AccessService;

/** Registers the hooks that set the variables above. */
export function useDirectory(): void {
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'ryn-realms-'));
    await initializeAccess(new MemoryStore(), dataPaths(folder));
    server = await startDirectory(
      [
        { uid: 'ann', mail: 'ann@ryokan.test', givenName: 'Ann', sn: 'Åström' },
        { uid: 'bob', mail: 'bob@ryokan.test' },
        { uid: 'Cyd', mail: 'cyd@ryokan.test' },
        { uid: 'eve@ryokan.test' },
        ...bulkUserIds.map((uid) => ({ uid })),
        ...hostileUserIds.map((uid) => ({ uid })),
      ],
      { staff: ['ann', 'bob', 'comma,name'], everybody: bulkUserIds, '営業部 第一': ['ann'] },
    );
  }, 120_000);
  afterAll(async () => {
    await server?.stop();
    await rm(folder, { recursive: true, force: true });
  });
  beforeEach(async () => {
    store = new MemoryStore();
    await store.commit([], [{ path: 'user.cfg', text: 'user:admin@pve:1:0::::::\n' }]);
    access = createAccessService({ store, paths: dataPaths(folder), log: createLogger('test', 'silent') });
  });
  afterEach(() => access.close());
}

export const ldap = (values: RealmValues = {}): RealmValues => ({
  server1: '127.0.0.1',
  port: server.port,
  mode: 'ldap',
  base_dn: baseDn,
  user_attr: 'uid',
  bind_dn: readerDn,
  ...values,
});
export const tls = (values: RealmValues = {}) =>
  ldap({ mode: 'ldaps', port: server.tlsPort, verify: true, capath: server.ca, ...values });
export const draftSettings = (values: RealmValues, password: string = secret) =>
  directorySettings(draftRealm('corp', 'ldap', values), password);
export const addRealm = async (values: RealmValues = ldap()) => {
  await createRealm(store, 'corp', 'ldap', values, 'test');
  await setRealmSecret(store, 'corp', 'password', secret, 'test');
};
export const optionsOf = (request: SyncRequest) => syncOptions(store, requireRealm(store, 'corp'), request);
export const sync = (request: SyncRequest = {}) =>
  syncRealm(store, storedDirectory(store, 'corp'), optionsOf(request), 'test');
export const config = () => readUserConfig(store);
