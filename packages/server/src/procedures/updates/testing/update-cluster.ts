import { expect } from 'vitest';
import { membersPath } from '../../../cluster/members-document.ts';
import type { NodeCall } from '../../../cluster/rpc/node-calls.ts';
import { MemoryStore } from '../../../config-store/memory-store.ts';
import { update } from '../../../config-store/store.ts';
import { claimPath, guestOwner } from '../../../guests/core/guest-store.ts';
import { dataPaths } from '../../../host/paths.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import type { RunOptions } from '../rolling/record.ts';
import { resumeUpdate, startUpdate } from '../rolling/run.ts';
import { folderWith } from './folder-testbed.ts';

const names = ['a', 'b', 'c'];
const healthy = {
  updates: 1,
  hasKernel: 1,
  asksForReboot: 1,
  needsReboot: 0,
  boot: 1,
  online: 1,
  storage: 1,
  bootProblem: '',
  oldLists: 0,
  kernelTrial: '',
};

/** Three nodes with one update each, which requires a reboot. VM 100 runs on node b, and node a coordinates. */
export class FakeCluster {
  readonly store = new MemoryStore();
  readonly changes: string[] = [];
  readonly nodes = Object.fromEntries(
    names.map((name) => [name, { ...healthy, held: [] as string[], connected: ['lan'] }]),
  );
  readonly abort = new AbortController();
  /** Runs before each change, and may return the error of its task. */
  onChange: (change: string) => unknown = () => undefined;
  /** Runs before each query, and may throw or replace the response. */
  onQuery: (path: string) => unknown = () => undefined;
  private readonly results = new Map<string, string>();
  readonly services = {
    store: this.store,
    paths: dataPaths(folderWith({})),
    settings: { node: 'a' },
    membership: { catchUp: async () => {} },
  };
  private readonly surroundings = {
    transport: (node: string, call: NodeCall) => this.answer(node, call),
    pause: async () => this.abort.signal.throwIfAborted(),
  };
  private taskCount = 0;

  node(name: string) {
    const node = this.nodes[name];
    if (!node) throw new Error(`no node ${name}`);
    return node;
  }

  async start(options: RunOptions & { digest?: string } = {}): Promise<void> {
    const nodes = Object.fromEntries(names.map((name, index) => [name, { id: index + 1 }]));
    await update(this.store, membersPath, () => JSON.stringify({ name: 'lab', version: 1, nodes }));
    await update(this.store, claimPath(100), (text) => text ?? 'qemu b');
    await startUpdate(this.services, options, this.task(), this.surroundings);
  }

  resume = () => resumeUpdate(this.services, {}, this.task(), this.surroundings);

  private task(): TaskContext {
    const ignore = () => {};
    const { signal } = this.abort;
    const upid = `task${++this.taskCount}`;
    return {
      upid,
      user: 'ann@pve',
      signal,
      log: ignore,
      warn: ignore,
      progress: ignore,
      undo: ignore,
      keep: ignore,
      rollBack: async () => {},
    };
  }

  private async answer(name: string, call: NodeCall): Promise<unknown> {
    const node = this.node(name);
    if (!node.online) throw new Error('no response');
    const path = call.path.replace(/^\/nodes\/\w+|\?.*/g, '');
    if (call.method !== 'GET') return this.change(name, path, call);
    const upid = decodeURIComponent(path.split('/')[2] ?? '');
    if (path.endsWith('/log')) return this.onQuery('/log') ?? [];
    if (this.results.has(upid)) return { status: 'stopped', exitstatus: this.results.get(upid) };
    const trial = node.kernelTrial
      ? { 'kernel-trial': node.kernelTrial, 'kernel-notice': `kernel ${node.kernelTrial}` }
      : {};
    const responses: Record<string, unknown> = {
      '/apt/status': {
        updates: node.updates,
        removals: [],
        broken: [],
        held: node.held,
        digest: 'd',
        'lists-outdated': node.oldLists,
        'reboot-required': node.needsReboot,
        'reboot-expected': node.updates && node.hasKernel,
        ...trial,
      },
      '/apt/readiness': {
        'boot-id': String(node.boot),
        interfaces: [],
        connected: node.connected,
        'boot-problem': node.bootProblem || undefined,
        ...trial,
      },
      '/storage': [{ storage: 'nfs', enabled: 1, active: node.storage }],
      '/qemu': guestOwner(this.store, 100)?.node === name ? [{ vmid: 100, status: 'running', mem: 1 }] : [],
      '/qemu/100/migrate': {
        local_resources: [],
        local_disks: [],
        allowed_nodes: ['b', 'c'].filter((other) => other !== name),
      },
      '/cluster/resources': names.map((other) => ({
        type: 'node',
        node: other,
        status: 'online',
        maxmem: 100,
      })),
      '/cluster/config/health': {
        quorate: 1,
        members: names.map((other) => ({ name: other, vote: 1, online: this.node(other).online })),
      },
    };
    return this.onQuery(path) ?? responses[path] ?? [];
  }

  private async change(name: string, path: string, { params = {}, user }: NodeCall): Promise<string> {
    expect(user).toBe('ann@pve');
    const node = this.node(name);
    const kinds: Record<string, string> = {
      '/apt/update': 'refresh',
      '/apt/upgrade': 'install',
      '/status': 'reboot',
    };
    const kind = params['download-only'] ? 'download' : (kinds[path] ?? `migrate to ${params.target}`);
    const upid = `UPID:${name}:00000001:00000001:00000001:test:${this.changes.push(`${name} ${kind}`)}:ann@pve:`;
    const failure = await this.onChange(`${name} ${kind}`);
    this.results.set(upid, typeof failure === 'string' ? failure : 'OK');
    if (typeof failure === 'string' && !failure.startsWith('WARNINGS')) return upid;
    if (kind === 'install') Object.assign(node, { updates: 0, needsReboot: node.asksForReboot });
    if (kind === 'reboot') Object.assign(node, { boot: node.boot + 1, needsReboot: 0 });
    if (params.target) await update(this.store, claimPath(100), () => `qemu ${params.target}`);
    return upid;
  }
}

export const downloads = ['b download', 'c download', 'a download'];
export const nodeB = ['b migrate to c', 'b install', 'b reboot', 'c migrate to b'];
