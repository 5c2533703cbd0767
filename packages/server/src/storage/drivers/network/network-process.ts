/** The process that touches the files of one network storage, and how long it is waited for. */
import { type ChildProcess, spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { RemoteCalls } from '../../../host/ipc/remote-calls.ts';
import { patience } from '../../../util/timeout-factor.ts';
import type { LayeredSnapshots, StorageConfig, StorageDriver } from '../../driver.ts';

/** Methods of a `dir` driver that touch files. */
export const remoteMethods = [
  ...(['activate', 'status', 'list', 'info', 'allocate', 'remove', 'resize'] as const),
  ...(['snapshotCreate', 'snapshotDelete', 'snapshotRollback', 'snapshotList', 'snapshotSource'] as const),
  ...(['prepare', 'makeBase', 'linkedClone', 'rename', 'adopt', 'setAttributes'] as const),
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

/** How long (ms) an answer may take; a change has to write. */
const limits: Readonly<Partial<Record<RemoteCall, number>>> = {
  activate: 5000,
  status: 5000,
  info: 10_000,
  prepare: 10_000,
  list: 30_000,
  snapshotList: 10_000,
};
const changeLimit = 600_000;
/** A busy node needs a while to start the process, which says nothing about the server. */
const startLimit = 15_000;

/** A process that nobody has asked for so long (ms) ends; the storage may have another definition by now. */
const idleLimit = 60_000;

/** After a failure nobody waits for the same server again for so long (ms). */
const silence = 10_000;

/** The bundle stands beside that of the daemon; tests that run from the sources name it. */
const program = (): string =>
  process.env.RYOKAN_NETWORK_STORAGE ?? fileURLToPath(new URL('./network-storage.js', import.meta.url));

interface Running {
  readonly child: ChildProcess;
  readonly calls: RemoteCalls;
  /** It has answered before. */
  isUp: boolean;
}

export class FolderProcess {
  private running: Running | undefined;
  private silentUntil = 0;
  /** Calls without an answer yet. */
  private waiting = 0;
  private idle: NodeJS.Timeout | undefined;

  /** `folder`: the storage as one of type `dir`. */
  constructor(private readonly folder: StorageConfig) {}

  async call(name: RemoteCall, args: readonly unknown[], signal?: AbortSignal): Promise<unknown> {
    if (Date.now() < this.silentUntil) throw this.offline();
    const running = this.start();
    const late = () => {
      this.silentUntil = Date.now() + silence;
      this.end(this.offline());
    };
    // A file that is copied takes as long as it takes; its task can be stopped.
    const limit = patience * ((limits[name] ?? changeLimit) + (running.isUp ? 0 : startLimit));
    const timer = name === 'adopt' ? undefined : setTimeout(late, limit);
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
      // Nobody's end has to wait for a process that has nothing to do.
      if (--this.waiting === 0) {
        running.child.unref();
        running.child.channel?.unref();
        this.idle = setTimeout(() => this.end(), idleLimit).unref();
      }
    }
  }

  /** Not waited for: who touches the files of a dead server may be past ending. */
  end(reason: Error = new Error('the storage was deactivated')): void {
    const ended = this.running;
    this.running = undefined;
    ended?.calls.close(reason);
    ended?.child.kill('SIGKILL');
  }

  private start(): Running {
    if (this.running) return this.running;
    const child = spawn(
      process.execPath,
      ['--max-semi-space-size=2', program(), JSON.stringify(this.folder)],
      {
        stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
        serialization: 'advanced',
      },
    );
    const running = { child, calls: new RemoteCalls(child), isUp: false };
    const gone = () => {
      running.calls.close(new Error(`the process of storage '${this.folder.storage}' has ended`));
      if (this.running === running) this.running = undefined;
    };
    child.on('exit', gone);
    child.on('error', gone);
    this.running = running;
    return running;
  }

  private offline(): RyokanError {
    return new RyokanError(
      'state',
      msg('storage.serverSilent')`storage '${this.folder.storage}' is offline: the server does not respond`,
    );
  }
}
