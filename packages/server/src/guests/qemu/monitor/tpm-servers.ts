/** Restarts the image server of an exported TPM state after it has died. See resources/tpm-export.ts. */
import { messageOf, RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { guestLock } from '../../core/guest-lock.ts';
import { restartDeadTpmServer, type TpmServices } from '../resources/tpm-export.ts';
import { hasTpmServerDied } from '../resources/tpm-process.ts';

export class TpmServers {
  private readonly problems = new Map<number, AnyText>();
  private readonly restarting = new Set<number>();

  constructor(
    private readonly services: TpmServices,
    private readonly onChange: (vmid: number) => void,
  ) {}

  /** Describes why the server of the VM could not be restarted. */
  warning(vmid: number): AnyText | undefined {
    return this.problems.get(vmid);
  }

  forget(vmid: number): void {
    this.problems.delete(vmid);
  }

  /** Makes one attempt if the server has died. Never rejects. */
  async check(vmid: number): Promise<void> {
    if (this.restarting.has(vmid)) return;
    this.restarting.add(vmid);
    const before = this.problems.get(vmid);
    const { paths, log } = this.services;
    try {
      if (hasTpmServerDied(paths, vmid)) await this.restart(vmid);
      this.problems.delete(vmid);
    } catch (error) {
      // The task that holds the guest lock may have been in the middle of stopping the server.
      if (!hasTpmServerDied(paths, vmid)) return;
      if (!before) log.warn({ vmid, reason: messageOf(error) }, 'a TPM image server could not be restarted');
      this.problems.set(vmid, problemText(error));
    } finally {
      this.restarting.delete(vmid);
    }
    if (String(before) !== String(this.problems.get(vmid))) this.onChange(vmid);
  }

  private async restart(vmid: number): Promise<void> {
    const { services } = this;
    const options = { lockTimeoutMs: 1000, allowsBackground: true };
    if (await guestLock(services, 'qemu', vmid, options, () => restartDeadTpmServer(services, vmid)))
      services.log.warn({ vmid }, 'restarted the TPM image server of a guest');
  }
}

const problemText = (error: unknown): AnyText =>
  error instanceof RyokanError && error.code === 'locked'
    ? msg`[qemu.tpmServerWaits] tpmstate0: the process that serves the TPM state has ended, and the guest may hang. It is restarted when the guest's current task has ended. Stop that task if it makes no progress`
    : msg`[qemu.tpmServerEnded] tpmstate0: the process that serves the TPM state has ended and cannot be restarted, so the guest may hang: ${textOf(error)}. Check the storage. If the guest does not recover, stop and start it`;
