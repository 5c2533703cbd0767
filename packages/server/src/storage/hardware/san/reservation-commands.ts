/**
 * Sends the persistent reservation commands of SCSI (SPC-4, section 5.13) through one path of a LUN. An array
 * registers each path separately. Only registered paths can write to a LUN that is reserved.
 */
import { ExecError, type RunOptions } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';

/** "Write Exclusive, All Registrants" has no single holder, so it survives the removal of any but the last key. */
const reservationType = '--prout-type=7';
/** Makes the array keep keys and the reservation through a power loss. */
const persistent = '--param-aptpl';
/** Exit codes of sg3_utils(8). */
const exitCodes = { unitAttention: 6, conflict: 24 };
/** A path reports each change that it has missed once, by failing a command. */
const maxUnitAttentions = 8;

/** The reservation commands of one initiator of a LUN. */
export type Registrant = Pick<ReservationPath, keyof ReservationPath>;

export class ReservationPath {
  /** `device` is a kernel name such as `sdb`. */
  constructor(readonly device: string) {}

  /** Returns a key once for each path that has registered it, as a hexadecimal number with `0x`. */
  async keys(): Promise<string[]> {
    const lines = (await this.query('--read-keys')).match(/^[ \t]+0x[0-9a-f]+$/gm) ?? [];
    return lines.map((line) => line.trim());
  }

  async reservation(): Promise<'none' | 'registrants' | 'other'> {
    const text = await this.query('--read-reservation');
    if (text.includes('NO reservation held')) return 'none';
    return text.includes('Write Exclusive, all registrants') ? 'registrants' : 'other';
  }

  async survivesPowerLoss(): Promise<boolean> {
    return (await this.query('--report-capabilities')).includes('(PTPL_A): 1');
  }

  /** Replaces the key with itself. That never registers a path, however late the command arrives. */
  isRegistered(key: string): Promise<boolean> {
    return this.change('--register', `--param-rk=${key}`, `--param-sark=${key}`, persistent);
  }

  /** This undoes a fence, even if it is delivered late. It has no timeout, because a kill would not recall it. */
  async register(key: string): Promise<void> {
    await this.send(['--out', '--register-ignore', `--param-sark=${key}`, persistent], {});
  }

  async unregister(key: string): Promise<void> {
    await this.change('--register', `--param-rk=${key}`, persistent);
  }

  /** Returns false if the path is not registered, or the LUN has a reservation of another type. */
  reserve(key: string): Promise<boolean> {
    return this.change('--reserve', `--param-rk=${key}`, reservationType);
  }

  async release(key: string): Promise<void> {
    await this.change('--release', `--param-rk=${key}`, reservationType);
  }

  /** Removes all paths of `victim` and aborts their commands. Returns false if one of the keys is not registered. */
  preempt(key: string, victim: string): Promise<boolean> {
    return this.change('--preempt-abort', `--param-rk=${key}`, `--param-sark=${victim}`, reservationType);
  }

  private async query(action: string): Promise<string> {
    return (await this.send(['--in', action])).stdout;
  }

  /** Returns false on a reservation conflict. */
  private async change(...args: string[]): Promise<boolean> {
    try {
      await this.send(['--out', ...args]);
      return true;
    } catch (error) {
      if (error instanceof ExecError && error.code === exitCodes.conflict) return false;
      throw error;
    }
  }

  private async send(args: string[], options: RunOptions = { timeout: deadline(10_000, 'load') }) {
    // Closing a disk that was opened for writing would make udev probe it.
    const command = ['--no-inquiry', '--readonly', ...args, `/dev/${this.device}`];
    for (let attempt = 1; ; attempt++) {
      const okCodes = attempt < maxUnitAttentions ? [0, exitCodes.unitAttention] : [0];
      const result = await runTool('sg_persist', command, { ...options, okCodes });
      if (result.code === 0) return result;
    }
  }
}
