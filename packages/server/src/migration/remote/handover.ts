/**
 * Hands a guest over to another cluster. The two clusters share no store, so only the target's response shows whether
 * it has the guest. Without a response, the guest stays locked on this node, because two running copies would be worse
 * than none.
 */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import type { RemoteSendContext } from './send-volumes.ts';
import type { HandOver, RemoteTransfer } from './strategy.ts';

export class RemoteHandover {
  /** True while the target may have the guest. It must then not be told to clean up, or it would delete newer data. */
  isCommitted = false;
  private isUnlocked = false;

  constructor(
    private readonly context: Pick<RemoteSendContext, 'services' | 'driver' | 'options' | 'tunnel' | 'task'>,
    private readonly undo: RemoteTransfer['undo'],
  ) {}

  readonly handOver: HandOver = async (command) => {
    const { tunnel, task } = this.context;
    task.signal.throwIfAborted();
    task.keep();
    this.isCommitted = true;
    try {
      await tunnel.run(command);
    } catch (error) {
      // A failed 'unlock' proves nothing, because the target's store may have lost only the response.
      const isRefused = command !== 'unlock' && error instanceof RyokanError && error.code === 'failed';
      if (!isRefused) throw this.unconfirmedError(error);
      this.isCommitted = false;
      task.undo(...this.undo);
      throw error;
    }
    this.isUnlocked = command === 'unlock';
  };

  /** Unlocks the guest on the target, unless the handover has done so. */
  async unlock(): Promise<void> {
    if (this.isUnlocked) return;
    await this.context.tunnel.run('unlock').catch((error: unknown) => {
      throw this.unconfirmedError(error);
    });
  }

  private unconfirmedError(cause: unknown): RyokanError {
    const { services, driver, options } = this.context;
    const { vmid } = options;
    const problem = driver.lifecycle.isRunning(services.paths, vmid)
      ? msg`[remote.unconfirmed] the target cluster did not confirm that the VM runs there: ${textOf(cause)}. VM ${vmid} remains paused and locked. If it runs in the target cluster, stop it here. Otherwise, unlock and resume it`
      : msg`[remote.unconfirmedStopped] the target cluster did not confirm that it has the guest: ${textOf(cause)}. ${driver.label} ${vmid} remains stopped and locked. When the task in the target cluster has ended, use the guest there if it exists. Otherwise, unlock it here`;
    return new RyokanError('failed', problem, { cause });
  }
}
