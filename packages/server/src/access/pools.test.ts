import { beforeEach, describe, expect, it } from 'vitest';
import { MemoryStore } from '../config-store/memory-store.ts';
import { readUserConfig, userCfg } from './access-documents.ts';
import { privilegesOnPath } from './permissions.ts';
import { addToPool, changePool, createPool, type PoolChange, poolOf, removePool } from './pools.ts';

const author = 'root@pam';
const emptyChange: PoolChange = { vms: [], storages: [], remove: false, allowMove: false };
const allExist = { guest: () => true, storage: () => true };
const allowAll = () => undefined;
let store: MemoryStore;

beforeEach(async () => {
  store = new MemoryStore();
  const text =
    'user:ann@pve:1:0:::::\nacl:1:/pool/web:ann@pve:PVEVMUser:\nacl:1:/pool/web/a:ann@pve:NoAccess:\n';
  await store.commit([], [{ path: userCfg, text }], { author });
  await createPool(store, 'web', 'front end: 表', author);
  await createPool(store, 'db', '', author);
});

const config = () => readUserConfig(store);
const change = (
  pool: string,
  fields: Partial<PoolChange>,
  authorizeMoveFrom: (pool: string) => void = allowAll,
) => changePool(store, pool, { ...emptyChange, ...fields }, author, authorizeMoveFrom);

describe('pools', () => {
  it('stores a pool as a line in user.cfg', async () => {
    await change('web', { vms: [201, 100], storages: ['fast'] });
    expect(store.get(userCfg)?.text).toContain('pool:web:front end%3A %E8%A1%A8:100,201:fast:\n');
  });

  it('nests pools three levels deep and rejects a missing parent or duplicate name', async () => {
    await expect(createPool(store, 'mail/in', '', author)).rejects.toThrow(
      "parent 'mail' of pool 'mail/in' does not exist",
    );
    await createPool(store, 'web/a', '', author);
    await createPool(store, 'web/a/b', '', author);
    await expect(createPool(store, 'web', '', author)).rejects.toThrow("pool 'web' already exists");
  });

  it('applies pool permissions to members, including members of nested pools', async () => {
    await createPool(store, 'web/a', '', author);
    await createPool(store, 'web/b', '', author);
    await change('web', { vms: [100] });
    await change('web/a', { vms: [101] });
    await change('web/b', { vms: [102] });
    const sees = (vmid: number) =>
      privilegesOnPath(config(), 'ann@pve', `/vms/${vmid}`).set.has('VM.Console');
    expect([100, 101, 102, 103].map(sees)).toEqual([true, false, true, false]);
  });

  it('moves a guest between pools only with allowMove and permission on the old pool', async () => {
    await change('web', { vms: [100] });
    await expect(change('db', { vms: [100] })).rejects.toThrow(/Parameter verification failed/);
    const refuse = (pool: string) => {
      throw new Error(`no right on ${pool}`);
    };
    await expect(change('db', { vms: [100], allowMove: true }, refuse)).rejects.toThrow('no right on web');
    expect(poolOf(config(), 100)).toBe('web');
    await change('db', { vms: [100], allowMove: true });
    expect(poolOf(config(), 100)).toBe('db');
    expect([...(config().pools.get('web')?.vms ?? [])]).toEqual([]);
  });

  it('allows a storage in several pools, but only once in each', async () => {
    await change('web', { storages: ['fast'] });
    await change('db', { storages: ['fast'] });
    await expect(change('db', { storages: ['fast'] })).rejects.toThrow(/Parameter verification failed/);
  });

  it('removes either all of the listed members or none', async () => {
    await addToPool(store, 'web', 100, author);
    await expect(change('web', { vms: [100, 101], remove: true })).rejects.toThrow();
    expect(poolOf(config(), 100)).toBe('web');
    await change('web', { vms: [100], remove: true });
    expect(poolOf(config(), 100)).toBeUndefined();
  });

  it('deletes only an empty pool, with its ACL rules, ignoring members that no longer exist', async () => {
    await createPool(store, 'web/a', '', author);
    await change('web', { vms: [100], storages: ['fast'] });
    const remove = (existing = allExist) => removePool(store, 'web', existing, author);
    await expect(remove()).rejects.toThrow("pool 'web' is not empty (contains pool 'web/a')");
    await removePool(store, 'web/a', allExist, author);
    await expect(remove()).rejects.toThrow("pool 'web' is not empty (contains VM 100)");
    await expect(remove({ ...allExist, guest: () => false })).rejects.toThrow("(contains storage 'fast')");
    await remove({ guest: () => false, storage: () => false });
    expect([...config().pools.keys()]).toEqual(['db']);
    expect([...config().acl.keys()]).toEqual([]);
    await expect(remove()).rejects.toThrow("pool 'web' does not exist");
  });

  it('keeps a guest in the first pool when user.cfg lists it in two', async () => {
    await store.commit([], [{ path: userCfg, text: 'pool:a::100,101:::\npool:b::101,102:::\n' }], { author });
    expect(poolOf(config(), 101)).toBe('a');
    expect([...(config().pools.get('b')?.vms ?? [])]).toEqual([102]);
    expect(
      config()
        .problems.map(({ reason }) => reason)
        .join(),
    ).toContain("pool 'b': guests of another pool: 101");
  });
});
