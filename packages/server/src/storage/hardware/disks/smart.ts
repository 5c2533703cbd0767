/** Reads the SMART data of disks with `smartctl --json`. */

import { runTool } from '../../../host/process/tools.ts';
import { remainingEndurance } from './endurance.ts';
import type { AtaAttribute, SmartReport } from './smart-report.ts';

export interface SmartState {
  /** PASSED, FAILED or UNKNOWN. */
  readonly health: string;
  /** Remaining lifetime of an SSD in percent. */
  readonly wearout?: number;
  readonly attributes?: readonly AtaAttribute[];
  /** Health data for disks without ATA attributes, one value per line. */
  readonly text?: string;
}

/**
 * Accept every smartctl exit code, because it reports problems with the disk rather than a failure of the
 * command.
 */
const allExitCodes = Array.from({ length: 256 }, (_, code) => code);

export const readSmart = async (path: string): Promise<SmartState> =>
  smartState(await readSmartReport(path, { wakes: true }));

/** Unless `wakes` is set, a disk in standby stays there, and its report has only a message. */
export async function readSmartReport(
  path: string,
  { wakes }: { readonly wakes: boolean },
): Promise<SmartReport> {
  const args = [
    '--json',
    '--info',
    '--health',
    '--attributes',
    // SAS disks report their uncorrected errors only in the error log. Page 7 has the endurance of a SATA SSD.
    ...(path.startsWith('/dev/sd') ? ['--log=error', '--log=devstat,7'] : []),
    ...(wakes ? [] : ['--nocheck=standby']),
    path,
  ];
  const { stdout } = await runTool('smartctl', args, { okCodes: allExitCodes, timeout: 15_000 });
  return JSON.parse(stdout) as SmartReport;
}

export function smartState(report: SmartReport): SmartState {
  const passed = report.smart_status?.passed;
  const health = passed === undefined ? 'UNKNOWN' : passed ? 'PASSED' : 'FAILED';
  const attributes = report.ata_smart_attributes?.table;
  const log = report.nvme_smart_health_information_log;
  const wearout = remainingEndurance(report);
  return {
    health,
    ...(wearout === undefined ? {} : { wearout }),
    ...(attributes ? { attributes } : {}),
    ...(log
      ? {
          text: Object.entries(log)
            .map(([key, value]) => `${key}: ${String(value)}`)
            .join('\n'),
        }
      : {}),
  };
}
