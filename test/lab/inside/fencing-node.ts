/**
 * Runs the storage and fencing code of a node, without its daemon, etcd and guard. A `sleep` that holds the disks open
 * stands in for QEMU. Takes one command for each connection. See test/support/lab/fencing/storage-nodes.ts.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, mkdirSync, openSync } from 'node:fs';
import { createServer } from 'node:net';
import { hostname } from 'node:os';
import { messageOf } from '@ryokan/api/errors.ts';
import { fenceDisks } from '../../../packages/server/src/guests/core/storage-fencing.ts';
import { loadGuest } from '../../../packages/server/src/guests/guest.ts';
import { vmConfigRules } from '../../../packages/server/src/guests/qemu/config-rules.ts';
import { qemuRunPaths } from '../../../packages/server/src/guests/qemu/run-paths.ts';
import { fenceMethod, readKernelClients } from '../../../packages/server/src/ha/runtime/fence-method.ts';
import { keepReservations } from '../../../packages/server/src/ha/runtime/reservation-keeper.ts';
import { createLogger } from '../../../packages/server/src/host/log.ts';
import { dataPaths } from '../../../packages/server/src/host/paths.ts';
import { claimPidFile } from '../../../packages/server/src/host/process/pidfile.ts';
import { testReservations } from '../../../packages/server/src/node/san/test-reservations.ts';
import { testServices, testTask } from '../../../packages/server/src/node/testing/services.ts';
import { createStorageManager } from '../../../packages/server/src/storage/storage-manager.ts';
import type { Locks } from '../../../packages/server/src/tasks/locks.ts';
import { FolderStore } from '../../support/lab/fencing/folder-store.ts';

const [node, paths, log] = [hostname(), dataPaths('/var/lib/ryokan'), createLogger('node', 'info')];
const store = new FolderStore(process.argv[2] ?? '');
const held = new Set<string>();
const locks: Locks = {
  with: (name, work) => {
    held.add(name);
    return work().finally(() => held.delete(name));
  },
  holder: (name) => (held.has(name) ? 'test' : undefined),
};
const storage = createStorageManager({ store, paths, node, log });
const membership = { catchUp: async () => {} };
const services = testServices({ store, paths, log, locks, storage, membership, settings: { node } });
const guests = new Map<string, ChildProcess>();

const commands: Readonly<Record<string, (word: string) => Promise<unknown>>> = {
  volumes: async (id) => (await (await storage.driver(id)).list()).map(({ name }) => name).join(' '),
  async start(vmid) {
    await fenceDisks(services, vmConfigRules, Number(vmid));
    const files: number[] = [];
    for (const { volid } of loadGuest(services, Number(vmid)).disks())
      files.push(openSync(await storage.path(volid), 'r+'));
    const guest = spawn('sleep', ['infinity'], { stdio: ['ignore', 'ignore', 'ignore', ...files] });
    for (const file of files) closeSync(file);
    claimPidFile(qemuRunPaths(paths, Number(vmid)).pid, guest.pid);
    guests.set(vmid, guest);
  },
  async kill(vmid) {
    const guest = guests.get(vmid);
    if (guest?.kill('SIGKILL')) await once(guest, 'exit');
  },
  release: async (vmid) => (await storage.driver('ceph')).release?.(Number(vmid)),
  method: async (vmid) => fenceMethod(services, Number(vmid), await readKernelClients(paths)),
  testArray: (id) => testReservations(services, id, testTask()),
};

mkdirSync(paths.qemuRun, { recursive: true });
keepReservations(services);
createServer((socket) =>
  socket.once('data', async (line) => {
    const [name = '', word = ''] = String(line).trim().split(' ');
    const result = await commands[name]?.(word).catch((error: unknown) => `failed: ${messageOf(error)}`);
    socket.end(String(result ?? ''));
  }),
).listen(7000, '127.0.0.1');
