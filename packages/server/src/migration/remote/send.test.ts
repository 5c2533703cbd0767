/**
 * A migration to another cluster never lets both sides run the guest, and deletes only what it has transferred.
 *
 * @module-tag safety
 */
import { PassThrough } from 'node:stream';
import { RyokanError } from '@ryokan/api/errors.ts';
import { partial } from '@ryokan/api/testing/partial.ts';
import { msg } from '@ryokan/api/text.ts';
import { afterEach, expect, test, vi } from 'vitest';
import { ownershipOf } from '../../backup/core/ownership.ts';
import { MemoryStore } from '../../config-store/memory-store.ts';
import {
  type GuestType,
  readGuest,
  registerGuest,
  updateGuestConfigFile,
  withoutConfigLock,
} from '../../guests/core/guest-store.ts';
import { currentIdentity, identityOf } from '../../guests/core/identity.ts';
import { guestDrivers } from '../../guests/drivers.ts';
import { recoverGuests } from '../../ha/manual-recovery.ts';
import { dataPaths } from '../../host/paths.ts';
import { testServices, testTask } from '../../node/testing/services.ts';
import * as peerWatch from '../../transfer/peer-watch.ts';
import { lockForMigration } from '../handover.ts';
import { migrateGuest } from '../migrate.ts';
import { TunnelCommands } from './commands.ts';
import { RemoteCluster } from './endpoint.ts';
import { IncomingTunnel, type TunnelPermissions } from './incoming-tunnel.ts';
import { migrateToCluster } from './send.ts';

afterEach(() => vi.restoreAllMocks());

const lost = new RyokanError('unavailable', msg`[test.noAnswer] no answer`);
const refused = new RyokanError('failed', msg`[test.noAnswer] no answer`);

async function setUp(type: GuestType, text: string, { running = false } = {}) {
  const store = new MemoryStore();
  await registerGuest(store, type, 'pve1', 100, text, 'test');
  const services = testServices({ store });
  const undos: string[] = [];
  const task = {
    signal: new AbortController().signal,
    user: 'test',
    log() {},
    warn: vi.fn(),
    undo: (name: string) => undos.push(name),
    keep: () => undos.splice(0),
  };
  const { lifecycle } = guestDrivers[type];
  const isRunning = vi.spyOn(lifecycle, 'isRunning').mockReturnValue(running);
  vi.spyOn(lifecycle, 'shutdown').mockImplementation(async () => void isRunning.mockReturnValue(false));
  const cluster = { call: async () => ({}), connect: async () => new PassThrough() };
  vi.spyOn(RemoteCluster, 'open').mockResolvedValue(partial(cluster));
  vi.spyOn(peerWatch, 'withPeerWatch').mockImplementation((_peer, signal, work) => work(partial({ signal })));
  const sent = new Map<string, unknown>();
  const migrate = (responses: Record<string, object> = {}, remove = false) => {
    vi.spyOn(TunnelCommands.prototype, 'run').mockImplementation(async (command, params) => {
      sent.set(command, params);
      if (responses[command] instanceof Error) throw responses[command];
      return responses[command] ?? {};
    });
    const storages = new Map([['*', 'far']]);
    const options = { vmid: 100, targetVmid: 200, storages, bridges: new Map(), remove, restartWithin: 1 };
    return migrateToCluster(services, partial(options), testTask(task));
  };
  const config = () => readGuest(store, type, 'pve1', 100).file.properties;
  return { store, services, task, undos, sent, migrate, config };
}

test.each([
  ['start', true],
  ['unlock', true],
  ['unlock', false],
])('keeps a container locked if the response to %s is lost (running: %s)', async (command, running) => {
  const { migrate, undos, sent, config } = await setUp('lxc', 'memory: 64\n', { running });
  await expect(migrate({ [command]: lost })).rejects.toThrow('remains stopped and locked');
  expect(undos).toEqual([]);
  expect(config().lock).toBe('migrate');
  expect(sent.get('quit')).toEqual({});
});

test('restarts a container that the target has failed to start', async () => {
  const { migrate, undos, sent } = await setUp('lxc', 'memory: 64\n', { running: true });
  await expect(migrate({ start: refused })).rejects.toBe(refused);
  expect(undos).toEqual(['migration.settle-container']);
  expect(sent.get('quit')).toEqual({ cleanup: true });
});

test('leaves the original locked and turns off onboot even if the response to quit is lost', async () => {
  const { migrate, undos, sent, config } = await setUp('lxc', 'onboot: 1\n', { running: true });
  await migrate({ quit: lost });
  expect(undos).toEqual([]);
  expect(config()).toEqual({ lock: 'migrate', onboot: '0' });
  expect(sent.get('config')).toEqual({ conf: 'onboot: 1\n' });
});

/** Recovers the guests of pve1 on pve2 and returns the lock that the container has afterward. */
async function lockAfterRecovery({ store, services, task }: Awaited<ReturnType<typeof setUp>>) {
  const pve2 = { ...(services as object), paths: dataPaths('/nonexistent'), settings: { node: 'pve2' } };
  await recoverGuests(testServices(pve2), { source: 'pve1', only: undefined }, 'test', testTask(task));
  return readGuest(store, 'lxc', 'pve2', 100).file.properties.lock;
}

test.each([
  ['completed', {}],
  ['unconfirmed', { start: lost }],
])('keeps the original locked when its node is recovered (%s migration)', async (_title, responses) => {
  const setup = await setUp('lxc', 'onboot: 1\n', { running: true });
  await setup.migrate(responses).catch(() => {});
  expect(await lockAfterRecovery(setup)).toBe('migrate');
  expect(String(setup.task.warn.mock.lastCall)).toContain('pct unlock 100');
});

test('lets a recovery remove the lock of a later migration within the cluster', async () => {
  const setup = await setUp('lxc', 'memory: 64\n');
  const { services, task } = setup;
  await setup.migrate();
  await updateGuestConfigFile(services, 100, 'test', withoutConfigLock);
  vi.spyOn(peerWatch, 'clusterPeer').mockReturnValue(partial({}));
  vi.spyOn(peerWatch, 'withPeerWatch').mockImplementation(() =>
    lockForMigration(services, 'lxc', 100, 'test'),
  );
  const request = { type: 'lxc', vmid: 100, target: 'pve3', storages: new Map() } as const;
  await migrateGuest(services, partial(request), () => undefined, testTask(task));
  expect(setup.config().lock).toBe('migrate');
  expect(await lockAfterRecovery(setup)).toBeUndefined();
});

test('refuses to delete a guest that has snapshots', async () => {
  const { migrate, sent } = await setUp('qemu', 'memory: 64\n\n[before]\nmemory: 64\n');
  await expect(migrate({}, true)).rejects.toThrow('would destroy them: before');
  expect(sent.size).toBe(0);
});

test.each([
  ['qemu', 'scsi1: /dev/sdb\n'],
  ['lxc', 'mp0: /srv,mp=/srv\n'],
] as const)('refuses a guest with a path of the node (%s)', async (type, text) => {
  await expect((await setUp(type, text)).migrate()).rejects.toThrow('may name other data');
});

test('refuses an HA guest while HA is disarmed', async () => {
  const { store, migrate } = await setUp('qemu', 'memory: 64\n');
  await store.commit(
    [],
    [
      { path: 'cluster.json', text: '{"nodes":{}}' },
      { path: 'ha/resources.cfg', text: 'vm: 100\n\tstate started\n' },
      { path: 'ha/manager_status', text: '{"disarm":{"state":"disarmed"}}' },
    ],
  );
  await expect(migrate()).rejects.toThrow('HA-managed');
});

test('requests a cloud-init drive from a target that creates one, and warns otherwise', async () => {
  const { migrate, sent, task, services } = await setUp(
    'qemu',
    'ide2: local:100/vm-100-cloudinit.qcow2,media=cdrom\n',
  );
  await migrate({ version: { features: ['cloudinit'] } });
  expect(sent.get('config')).toEqual({ conf: 'ide2: far:cloudinit,media=cdrom\n' });
  expect(task.warn).not.toHaveBeenCalled();
  await updateGuestConfigFile(services, 100, 'test', withoutConfigLock);
  await migrate();
  expect(sent.get('config')).toEqual({ conf: 'ide2: none,media=cdrom\n' });
  expect(task.warn).toHaveBeenCalledOnce();
});

test('keeps and unlocks a started container on the target if the tunnel breaks', async () => {
  const { services, task, undos, config } = await setUp('lxc', 'lock: create\nmemory: 64\n');
  Object.assign(services, { paths: { qemuRun: '/nonexistent' } });
  vi.spyOn(guestDrivers.lxc.lifecycle, 'start').mockResolvedValue();
  task.undo('guest.remove-claim');
  const tunnel = new IncomingTunnel(services, guestDrivers.lxc, 100, partial({}), testTask(task));
  await tunnel.handle('start', {});
  await tunnel.close();
  expect(undos).toEqual([]);
  expect(config().lock).toBeUndefined();
});

const uid = 'abcdefghij234567klmn';

test.each([
  ['offers the uid to a target with the feature', { features: ['identity'] }, true, true],
  ['offers the uid to Proxmox VE 9.3', { api: 3 }, true, true],
  ['offers no uid to an older target', { api: 2 }, true, false],
  ['offers no uid if the original is kept', { api: 3 }, false, false],
])('%s', async (_title, version, remove, isOffered) => {
  const { migrate, sent } = await setUp('lxc', `meta: uid=${uid}\n`);
  await expect(migrate({ version, config: refused }, remove)).rejects.toBe(refused);
  expect(sent.get('identity')).toEqual(isOffered ? { uid, 'allow-new-uid': 0 } : undefined);
});

test('adopts a free uid on the target, and replaces a taken one only with allow-new-uid', async () => {
  const { store, services, task } = await setUp('lxc', `meta: uid=${uid}\n`);
  const receive = async (vmid: number, identity: Record<string, unknown>) => {
    await registerGuest(store, 'lxc', 'pve1', vmid, 'lock: create\n', 'test');
    const permissions = partial<TunnelPermissions>({ authorizeConfig() {} });
    const tunnel = new IncomingTunnel(services, guestDrivers.lxc, vmid, permissions, testTask(task));
    await tunnel.handle('identity', identity);
    await tunnel.handle('config', { conf: 'memory: 64\n' });
    return currentIdentity(store, vmid)?.uid;
  };
  await expect(receive(200, { uid, 'allow-new-uid': 0 })).rejects.toThrow('guest 100 in the target cluster');
  expect(await receive(201, { uid, 'allow-new-uid': 1 })).toMatch(new RegExp(`^(?!${uid})\\w+$`));
  expect(await receive(202, { uid: 'b'.repeat(20) })).toBe('b'.repeat(20));
  await expect(receive(203, { uid: 'a,ctime=1' })).rejects.toThrow("'uid' is invalid");
});

test.each([
  ['without a uid', undefined],
  ['with a uid', uid],
])('exempts the earlier backups of a guest that arrives %s from retention', async (_title, offered) => {
  const { store, services, task } = await setUp('lxc', 'lock: create\n');
  const permissions = partial<TunnelPermissions>({ authorizeConfig() {} });
  const tunnel = new IncomingTunnel(services, guestDrivers.lxc, 100, permissions, testTask(task));
  if (offered) await tunnel.handle('identity', { uid: offered });
  await tunnel.handle('config', { conf: 'hostname: web\n' });
  const ownership = await ownershipOf({ ...services, paths: dataPaths('/nonexistent') }, 100);
  const atSource = { ...identityOf({ hostname: 'web' }), uid: offered };
  expect(ownership.isOwn(atSource, 1000)).toBe(false);
  expect(ownership.isOwn(currentIdentity(store, 100) ?? atSource, Date.now() / 1000)).toBe(true);
});
