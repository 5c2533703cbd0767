/** Controls the program in a VM of the self-test through the API: keys go in, and the monitor reads the results. */
import { RyokanError } from '@ryokan/api/errors.ts';
import { qemuMonitor, qemuSendkey } from '@ryokan/api/methods/qemu/qemu.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import type { SelftestClient } from './client.ts';
import {
  expectedChecksum,
  type GuestStatus,
  guestFaults,
  guestKeys,
  parseStatus,
  statusCommand,
} from './guest-program.ts';
import { firmwareLogCommand, usesUefi, type VmSpec } from './presets.ts';

export const hex = (checksum: number): string => checksum.toString(16).padStart(8, '0');

export const diskDamage = msg`[selftest.diskDamage] the data on the disk differs from what the guest wrote`;
const memoryDamage = msg`[selftest.memoryDamage] the data in memory differs from what the guest wrote`;
const faultTexts: Readonly<Record<number, Text>> = {
  [guestFaults.io]: msg`[selftest.ioError] the disk reported an I/O error to the guest`,
  [guestFaults.disk]: diskDamage,
  [guestFaults.memory]: memoryDamage,
};

export class TestVm {
  constructor(
    private readonly api: Pick<SelftestClient, 'call' | 'send' | 'waitFor'>,
    readonly vmid: number,
    public spec: VmSpec,
  ) {}

  get address(): { node: string; vmid: number } {
    return { node: this.spec.node, vmid: this.vmid };
  }

  async usesKvm(): Promise<boolean> {
    return /kvm support: enabled/.test(await this.monitor('info kvm'));
  }

  async waitForBoot(): Promise<void> {
    await (usesUefi(this.spec) ? this.waitForSecureBoot() : this.waitForStatus());
  }

  /** Rejects if the guest reports a fault, hangs or no longer runs. */
  waitForStatus(isReached = (_status: GuestStatus): boolean => true): Promise<GuestStatus> {
    let writes = 0;
    return this.poll(async (onProgress) => {
      const status = parseStatus(await this.monitor(statusCommand));
      if (status && status.writes > writes) onProgress();
      writes = status?.writes ?? writes;
      if (status?.fault) throw new RyokanError('failed', faultTexts[status.fault] ?? memoryDamage);
      return status && isReached(status) ? status : undefined;
    });
  }

  async command(name: keyof typeof guestKeys): Promise<GuestStatus> {
    const before = await this.waitForStatus();
    await this.api.send(qemuSendkey, { ...this.address, key: guestKeys[name] });
    return this.waitForStatus(({ commands }) => commands > before.commands);
  }

  /** Lets the guest read back its disk and memory, and compares them with what it must have written. */
  async verify(): Promise<GuestStatus> {
    const status = await this.command('checksum');
    if (status.disk !== expectedChecksum('disk', status)) throw new RyokanError('failed', diskDamage);
    if (status.memory !== expectedChecksum('memory', status)) throw new RyokanError('failed', memoryDamage);
    return status;
  }

  /** Writes and flushes new data, and returns the checksum that the disk must now have. */
  async write(): Promise<number> {
    return expectedChecksum('disk', await this.command('write'));
  }

  async assertDiskChecksum(expected: number): Promise<void> {
    if ((await this.command('checksum')).disk !== expected) throw new RyokanError('failed', diskDamage);
  }

  /** A node has no signed program to boot. The rejection shows that the firmware runs and has read the disk. */
  private async waitForSecureBoot(): Promise<void> {
    let log = '';
    const line = await this.poll(async () => {
      // The monitor appends a line break, and escapes the carriage returns of the firmware.
      log += (await this.monitor(firmwareLogCommand)).replace(/[\r\n]/g, '');
      return /BdsDxe: ((?:failed|starting|No bootable).*?)\\u000D/.exec(log)?.[1];
    });
    if (/HARDDISK.*(?:Access Denied|Security Violation)/.test(line)) return;
    throw new RyokanError(
      'failed',
      msg`[selftest.noSecureBoot] Secure Boot did not reject the unsigned boot loader. The firmware reported: ${line}`,
    );
  }

  private poll<T>(check: (onProgress: () => void) => Promise<T | undefined>): Promise<T> {
    return this.api.waitFor<T>(async (onProgress) => {
      const result = await check(onProgress);
      if (result !== undefined) return result;
      const state = /\((io-error|internal-error|guest-panicked|shutdown)\)/.exec(
        await this.monitor('info status'),
      )?.[1];
      if (state === undefined) return undefined;
      throw new RyokanError(
        'failed',
        msg`[selftest.vmHalted] VM ${this.vmid} has halted in the state '${state}'`,
      );
    });
  }

  private monitor(command: string): Promise<string> {
    return this.api.call(qemuMonitor, { ...this.address, command });
  }
}
