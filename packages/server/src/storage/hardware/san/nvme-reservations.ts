/**
 * Sends the reservation commands of NVMe (Base Specification 2.0, section 8.19) to a namespace. An array registers the
 * host ID, so one registration covers all paths, including those that connect later.
 */
import { ExecError, type RunOptions } from '../../../host/process/exec.ts';
import { runTool } from '../../../host/process/tools.ts';
import { deadline } from '../../../util/deadline.ts';
import type { Registrant } from './reservation-commands.ts';

/** "Write Exclusive, All Registrants", as for SCSI. */
const allRegistrants = '5';
const reservationType = `--rtype=${allRegistrants}`;
/** Makes the array keep keys and the reservation through a power loss. */
const persistent = '--cptpl=3';
/** Unlike a replacement, this action fails if another node has registered with the same host ID. */
export const nvmeRegisterOption = '--rrega=0';

export class NvmeRegistrant implements Registrant {
  /** `device` is the kernel name of a namespace, such as `nvme1n1`. */
  constructor(readonly device: string) {}

  async keys(): Promise<string[]> {
    const report = await this.report();
    const keys = report('rkey');
    // A key that was cut off must not count as removed.
    if (String(keys.length) !== report('regctl')[0])
      throw new Error(`the reservation report of /dev/${this.device} is incomplete`);
    return keys.map((key) => `0x${key}`);
  }

  async reservation(): Promise<'none' | 'registrants' | 'other'> {
    const [type] = (await this.report())('rtype');
    return type === '0' ? 'none' : type === allRegistrants ? 'registrants' : 'other';
  }

  async survivesPowerLoss(): Promise<boolean> {
    return (await this.report())('ptpls')[0] === '1';
  }

  isRegistered(key: string): Promise<boolean> {
    return this.change('resv-register', '--rrega=2', `--crkey=${key}`, `--nrkey=${key}`, persistent);
  }

  async register(key: string): Promise<void> {
    await this.send('resv-register', [nvmeRegisterOption, `--nrkey=${key}`, persistent], {});
  }

  async unregister(key: string): Promise<void> {
    await this.change('resv-register', '--rrega=1', `--crkey=${key}`, persistent);
  }

  async reserve(key: string): Promise<boolean> {
    if (await this.change('resv-acquire', '--racqa=0', reservationType, `--crkey=${key}`)) return true;
    // The target of Linux reports a conflict if another registrant has acquired the same reservation.
    return (await this.reservation()) === 'registrants' && this.isRegistered(key);
  }

  async release(key: string): Promise<void> {
    await this.change('resv-release', '--rrela=0', reservationType, `--crkey=${key}`);
  }

  preempt(key: string, victim: string): Promise<boolean> {
    return this.change('resv-acquire', '--racqa=2', reservationType, `--crkey=${key}`, `--prkey=${victim}`);
  }

  /** Returns a lookup of the values of a field. The JSON form has the keys as numbers, which JavaScript would round. */
  private async report(): Promise<(field: string) => string[]> {
    const { stdout } = await this.send('resv-report', ['--eds', '--numd=1023']);
    const fields = stdout.split('\n').map((line) => line.split(':').map((part) => part.trim()));
    return (field) => fields.flatMap(([name, value]) => (name === field && value ? value : []));
  }

  /** Returns false on a reservation conflict. */
  private async change(command: string, ...args: string[]): Promise<boolean> {
    try {
      await this.send(command, args);
      return true;
    } catch (error) {
      if (error instanceof ExecError && error.stderr.includes('Reservation Conflict')) return false;
      throw error;
    }
  }

  private send(command: string, args: string[], options: RunOptions = { timeout: deadline(10_000, 'load') }) {
    return runTool('nvme', [command, `/dev/${this.device}`, ...args], options);
  }
}
