/**
 * Manages the helper process that accesses the files of a network storage, and enforces timeouts on its
 * calls.
 */

import { type ChildProcess, spawn } from 'node:child_process';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { installedPath } from '../../../host/install-layout.ts';
import { RemoteCalls } from '../../../host/ipc/remote-calls.ts';
import { deadline } from '../../../util/deadline.ts';
import { foreignMountTimeoutMs } from '../../core/activation/network-paths.ts';
import type { NodeFolders } from '../../core/activation/own-file-system.ts';
import type { LayeredSnapshots } from '../../core/block-layers.ts';
import type { StorageConfig, StorageDriver } from '../../core/driver.ts';

/** `dir` driver methods that access files and therefore run in the helper process. */
export const remoteMethods = [
  ...(['activate', 'status', 'list', 'info', 'allocate', 'remove', 'resize'] as const),
  ...(['snapshotCreate', 'snapshotDelete', 'snapshotRollback', 'snapshotList', 'snapshotSource'] as const),
  ...(['prepare', 'makeBase', 'linkedClone', 'rename', 'finishRename', 'adopt', 'setAttributes'] as const),
  ...(['leftovers', 'removeLeftover', 'stagingFolder', 'snapshotCopies'] as const),
] satisfies readonly (keyof StorageDriver)[];
export type RemoteMethod = (typeof remoteMethods)[number];

export const remoteLayerMethods = [
  'chain',
  'keeps',
  'create',
  'takeBack',
  'delete',
] as const satisfies readonly (keyof LayeredSnapshots)[];

type RemoteCall = RemoteMethod | `layers.${keyof LayeredSnapshots}`;

/** Timeout for each method, in ms. Methods that are not listed write data and use `defaultTimeoutMs`. */
const methodTimeoutsMs: Readonly<Partial<Record<RemoteCall, number>>> = {
  activate: 5000,
  status: 5000,
  info: 10_000,
  prepare: 10_000,
  list: 30_000,
  leftovers: 30_000,
  snapshotList: 10_000,
  snapshotCopies: 30_000,
  stagingFolder: 30_000,
};
const defaultTimeoutMs = 600_000;
/**
 * Extra time for the first call, in ms. Starting the process can be slow on a busy node even if the server is
 * healthy.
 */
const startupGraceMs = 15_000;

/**
 * The helper process is stopped after this idle time, in ms, since the storage definition may have changed by
 * then.
 */
const idleTimeoutMs = 60_000;

/** After a timeout, calls fail immediately for this long, in ms. */
const offlineBackoffMs = 10_000;

/** Returns the path of the helper bundle. Tests that bundle this module themselves override it. */
const program = (): string => process.env.RYOKAN_NETWORK_STORAGE ?? installedPath('network-storage.js');

interface Running {
  readonly child: ChildProcess;
  readonly calls: RemoteCalls;
  /** True once the process has answered a call. */
  isUp: boolean;
}

export class FolderProcess {
  private running: Running | undefined;
  private offlineUntil = 0;
  /**
   * A helper that was killed after a timeout and has not exited. One that waits for ceph-fuse exits only when Ceph
   * responds again, so starting more helpers would fill the memory during an outage.
   */
  private stuck: ChildProcess | undefined;
  /** Number of calls in flight. */
  private waiting = 0;
  private idle: NodeJS.Timeout | undefined;

  /** `folder` is the storage's config, converted to type `dir`. */
  constructor(
    private readonly folder: StorageConfig,
    private readonly options: { readonly isForeignMount?: boolean; readonly node?: NodeFolders } = {},
  ) {}

  get isUnresponsive(): boolean {
    return Date.now() < this.offlineUntil || this.stuck !== undefined;
  }

  async call(name: RemoteCall, args: readonly unknown[], signal?: AbortSignal): Promise<unknown> {
    if (this.isUnresponsive) throw this.offline();
    const running = this.start();
    const onTimeout = () => {
      this.offlineUntil = Date.now() + offlineBackoffMs;
      this.stuck = running.child;
      this.end(this.offline());
    };
    const limit = this.timeoutMs(name, args);
    const graceMs = running.isUp ? 0 : startupGraceMs;
    const timer =
      limit === undefined ? undefined : setTimeout(onTimeout, deadline(limit + graceMs, 'load').ms());
    const stop = () => this.end(signal?.reason as Error);
    signal?.addEventListener('abort', stop);
    clearTimeout(this.idle);
    running.child.ref();
    running.child.channel?.ref();
    this.waiting++;
    try {
      const result = await running.calls.call(name, args);
      running.isUp = true;
      return result;
    } finally {
      clearTimeout(timer);
      signal?.removeEventListener('abort', stop);
      // An idle helper must not keep the parent process alive.
      if (--this.waiting === 0) {
        running.child.unref();
        running.child.channel?.unref();
        this.idle = setTimeout(() => this.end(), idleTimeoutMs).unref();
      }
    }
  }

  /**
   * Kills the helper without waiting for it to exit, since a process that is blocked on a dead server may be
   * unkillable.
   */
  end(reason: Error = new Error('the storage was deactivated')): void {
    const ended = this.running;
    this.running = undefined;
    ended?.calls.close(reason);
    ended?.child.kill('SIGKILL');
  }

  private timeoutMs(name: RemoteCall, [volume]: readonly unknown[]): number | undefined {
    const limit = methodTimeoutsMs[name];
    // Nothing is known about the speed of such a mount, so its writes may take any time.
    if (this.options.isForeignMount) return limit === undefined ? undefined : limit + foreignMountTimeoutMs;
    // Copying a file can take arbitrarily long. Its task can be aborted instead.
    const copiesImage =
      ['snapshotCreate', 'snapshotRollback'].includes(name) && String(volume).endsWith('.raw');
    return name === 'adopt' || copiesImage ? undefined : (limit ?? defaultTimeoutMs);
  }

  private start(): Running {
    if (this.running) return this.running;
    const child = spawn(
      process.execPath,
      [
        '--max-semi-space-size=2',
        program(),
        JSON.stringify(this.folder),
        JSON.stringify(this.options.node ?? {}),
      ],
      {
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
        serialization: 'advanced',
      },
    );
    const running = { child, calls: new RemoteCalls(child), isUp: false };
    const onExit = () => {
      running.calls.close(new Error(`the process of storage '${this.folder.storage}' has ended`));
      if (this.running === running) this.running = undefined;
      if (this.stuck === child) this.stuck = undefined;
    };
    child.on('exit', onExit);
    child.on('error', onExit);
    this.running = running;
    return running;
  }

  private offline(): RyokanError {
    return new RyokanError(
      'state',
      msg`[storage.serverSilent] storage '${this.folder.storage}' is offline: the server does not respond`,
    );
  }
}
