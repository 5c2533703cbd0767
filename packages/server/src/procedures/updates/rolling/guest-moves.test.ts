import { partial } from '@ryokan/api/testing/partial.ts';
import { expect, it } from 'vitest';
import { membersPath } from '../../../cluster/members-document.ts';
import { ClusterClient, type Transport } from '../../../cluster/rpc/cluster-client.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { update } from '../../../config-store/store.ts';
import { claimPath, guestOwner } from '../../../guests/core/guest-store.ts';
import { shutdownTimeoutOf } from '../../../guests/startup-order.ts';
import { haPaths } from '../../../ha/configuration.ts';
import type { ServiceStatus } from '../../../ha/status.ts';
import type { RunContext } from './context.ts';
import { bringBack, drain } from './guest-moves.ts';
import type { NodeProgress } from './record.ts';

type Outcome = Partial<ServiceStatus> & { readonly node: string };

/** HA has moved container 100 from node a to node b. Each request to HA ends with the next of `outcomes`. */
async function drainedNode(...outcomes: Outcome[]) {
  const store = new MemoryStore();
  let isStopped = false;
  const report = async (outcome: Outcome) => {
    isStopped = outcome.state === 'stopped';
    const service_status = { 'ct:100': { state: 'started', running: 1, ...outcome } };
    await update(store, claimPath(100), () => `lxc ${outcome.node}`);
    await update(store, haPaths.managerStatus, () => JSON.stringify({ service_status }));
  };
  const nodes = { a: { id: 1 }, b: { id: 2 } };
  await update(store, membersPath, () => JSON.stringify({ name: 'lab', version: 1, nodes }));
  await update(store, haPaths.resources, () => 'ct: 100\n\tstate started\n');
  await report({ node: 'b', maintenance_node: 'a' });
  const transport: Transport = async (_node, { method, path }) => {
    if (path === '/nodes/b/lxc') return isStopped ? [] : [{ vmid: 100, status: 'running' }];
    if (method === 'GET') return path.endsWith('/status') ? { status: 'stopped', exitstatus: 'OK' } : [];
    const outcome = outcomes.shift();
    if (!outcome) throw new Error(`unexpected request ${path}`);
    await report(outcome);
    return 'UPID:b:00000001:00000001:00000001:hamigrate:100:root@pam:';
  };
  const nothing = async () => {};
  const warnings: string[] = [];
  const context = partial<RunContext>({
    client: new ClusterClient({ transport, user: 'root@pam', retrySeconds: 0, pause: nothing }),
    store,
    save: nothing,
    catchUp: nothing,
    task: {
      log: nothing,
      warn: (text: unknown) => warnings.push(String(text)),
      signal: new AbortController().signal,
    },
  });
  const progress: NodeProgress = {
    node: 'a',
    step: 'return',
    digest: '',
    maintenance: true,
    guests: [{ vmid: 100, type: 'lxc', action: 'restart', ha: 1 }],
  };
  return { store, warnings, progress, returnGuests: () => bringBack(context, progress) };
}

it('fails if HA cannot bring a guest back, and requests the move again when repeated', async () => {
  const { store, returnGuests } = await drainedNode({ node: 'b', failed_target: 'a' }, { node: 'a' });
  await expect(returnGuests()).rejects.toThrow("could not bring it back to node 'a'");
  await returnGuests();
  expect(guestOwner(store, 100)?.node).toBe('a');
});

it('fails if HA cannot bring back a guest that it has moved before the planned shutdown', async () => {
  const { store, progress, returnGuests } = await drainedNode({ node: 'b', failed_target: 'a' });
  await update(store, 'nodes/b/lxc/100.conf', () => 'hostname: web\n');
  progress.guests = [{ vmid: 100, type: 'lxc', action: 'shutdown', ha: 1 }];
  await expect(returnGuests()).rejects.toThrow("could not bring it back to node 'a'");
});

it('starts and brings back an HA guest that was shut down after HA had moved it', async () => {
  const { store, progress, returnGuests } = await drainedNode(
    { node: 'b', state: 'stopped' },
    { node: 'b' },
    { node: 'a' },
  );
  await update(store, 'nodes/b/lxc/100.conf', () => 'hostname: web\n');
  progress.guests = [{ vmid: 100, type: 'lxc', action: 'shutdown', ha: 1 }];
  await returnGuests();
  expect(guestOwner(store, 100)?.node).toBe('a');
});

it('fails if a guest has returned but does not start', async () => {
  const { returnGuests } = await drainedNode({ node: 'a', state: 'error' });
  await expect(returnGuests()).rejects.toThrow('guest 100');
});

it('leaves a guest that the user has stopped on the other node', async () => {
  const { store, returnGuests } = await drainedNode({ node: 'b', state: 'stopped' });
  await returnGuests();
  await returnGuests();
  expect(guestOwner(store, 100)?.node).toBe('b');
});

it('warns of a guest without HA that has stopped while it was away', async () => {
  const { store, warnings, returnGuests } = await drainedNode({ node: 'a', state: 'stopped' });
  await update(store, haPaths.resources, () => null);
  await update(store, claimPath(100), () => 'lxc a');
  await returnGuests();
  expect(warnings).toEqual(['Guest 100 was running before the update, and is now stopped']);
});

it('gives a guest the longer shutdown time of its option startup', async () => {
  const store = new MemoryStore();
  await update(store, claimPath(100), () => 'lxc a');
  const timeoutWith = async (startup: string) => {
    await update(store, 'nodes/a/lxc/100.conf', () => `startup: ${startup}\n`);
    return shutdownTimeoutOf(store, 100, 180);
  };
  expect(await timeoutWith('down=900')).toBe(900);
  expect(await timeoutWith('down=10')).toBe(180);
  expect(await timeoutWith('order=1')).toBe(180);
});

/** Node a runs VMs with these configs, which cannot migrate. */
async function nodeWithPinnedVms(configs: Readonly<Record<number, string>>) {
  const store = new MemoryStore();
  for (const [vmid, config] of Object.entries(configs)) {
    await update(store, claimPath(Number(vmid)), () => 'qemu a');
    await update(store, `nodes/a/qemu-server/${vmid}.conf`, () => `${config}\n`);
  }
  const running = new Set(Object.keys(configs).map(Number));
  const warnings: string[] = [];
  const events: string[] = [];
  const transport: Transport = async (_node, { method, path }) => {
    if (path.endsWith('/qemu')) return [...running].map((vmid) => ({ vmid, status: 'running' }));
    if (path.endsWith('/migrate'))
      return { running: true, local_resources: ['hostpci0'], 'mapped-resource-info': {}, local_disks: [] };
    if (method === 'GET') return path.endsWith('/status') ? { status: 'stopped', exitstatus: 'OK' } : [];
    const [vmid, , action] = path.split('/').slice(4);
    running[action === 'start' ? 'add' : 'delete'](Number(vmid));
    events.push(`${action} ${vmid}`);
    return 'UPID:a:00000001:00000001:00000001:test:100:root@pam:';
  };
  const nothing = async () => {};
  const pause = async () => void events.push('pause');
  const context = partial<RunContext>({
    client: new ClusterClient({ transport, user: 'root@pam', retrySeconds: 0, pause }),
    store,
    run: { options: { 'shutdown-guests': true } },
    save: nothing,
    catchUp: nothing,
    task: {
      log: nothing,
      warn: (text: unknown) => warnings.push(String(text)),
      signal: new AbortController().signal,
    },
  });
  const progress: NodeProgress = { node: 'a', step: 'drain', digest: '', guests: [] };
  return { store, context, progress, events, warnings };
}

it('shuts guests down in reverse startup order, and starts them in order with their delay', async () => {
  const { context, progress, events } = await nodeWithPinnedVms({
    100: 'startup: order=2',
    101: 'startup: order=1,up=4',
    102: 'startup: order=3,up=4',
  });
  await drain(context, progress);
  expect(events.splice(0)).toEqual(['shutdown 102', 'shutdown 100', 'shutdown 101']);
  await bringBack(context, progress);
  expect(events).toEqual(['start 101', 'pause', 'pause', 'start 100', 'start 102']);
});

it.each(['shutdown', 'migrate'] as const)(
  'leaves a new guest alone that has reused a VMID after a %s',
  async (action) => {
    const { store, context, progress, events, warnings } = await nodeWithPinnedVms({
      100: 'meta: uid=first',
    });
    await drain(context, progress);
    progress.guests = progress.guests.map((move) => ({ ...move, action }));
    await update(store, claimPath(100), () => 'qemu b');
    await update(store, 'nodes/b/qemu-server/100.conf', () => 'meta: uid=second\n');
    const transport: Transport = async (_node, { method, path }) => {
      if (method !== 'GET') throw new Error(`unexpected request ${path}`);
      return [];
    };
    const client = new ClusterClient({ transport, user: 'root@pam', retrySeconds: 0, pause: async () => {} });
    await bringBack({ ...context, client }, JSON.parse(JSON.stringify(progress)) as NodeProgress);
    expect(events).toEqual(['shutdown 100']);
    expect(warnings).toEqual(['VMID 100 now belongs to another guest']);
  },
);
