/** Health check for the SMART data of the node's physical disks. */
import { basename } from 'node:path';
import { textOf } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck, type SeenDevice } from '../../../host/health-check.ts';
import type { BlockDevice } from './disk.ts';
import { readBlockDevices } from './read.ts';
import { readSmartReport, smartState } from './smart.ts';
import type { AtaAttribute, SmartReport } from './smart-report.ts';

const minWearoutPercent = 10;
/** Reallocated, pending and uncorrectable sectors, and reported uncorrectable errors. */
const errorAttributes: ReadonlySet<number> = new Set([5, 187, 197, 198]);
/** Some SSDs count ordinary reads under these IDs, and the ECC count of Crucial's MX500 toggles in normal use. */
const harmlessAttributes = /^(?:Unknown_|Not_In_Use|Host_Reads|Read_Sectors|Current_Pending_ECC)/;

const countsErrors = ({ id, name }: AtaAttribute): boolean =>
  errorAttributes.has(id) && !harmlessAttributes.test(name);

/** Virtual disks and the LUNs of a SAN have no SMART data of their own. */
const isPhysical = ({ path, type, tran, vendor, model }: BlockDevice): boolean =>
  type === 'disk' &&
  /^\/dev\/(?:[hs]d|nvme)/.test(path) &&
  !/^(?:iscsi|fc|tcp|rdma)$/.test(tran ?? '') &&
  !/QEMU|VMware|VBOX|Virtual/i.test(`${vendor} ${model}`);

export function smartCheck(
  devices: () => Promise<readonly BlockDevice[]> = readBlockDevices,
  read: (path: string) => Promise<SmartReport> = (path) => readSmartReport(path, { wakes: false }),
): HealthCheck {
  let seen: SeenDevice[] = [];
  const inspect = async (id: string, disk: BlockDevice) => {
    if (!(disk.size > 0)) {
      // An empty card reader has no size. Neither has a disk that has died.
      const isFixed = /^(?:s?ata|sas|nvme)$/.test(disk.tran ?? '');
      const evidence = msg`[health.smartNoSize] The disk reports a size of 0.`;
      return { hasState: false, findings: isFixed ? [unreadable(id, disk, evidence)] : [] };
    }
    try {
      const report = await read(disk.path);
      return { hasState: report.smart_status?.passed !== undefined, findings: findingsOf(id, disk, report) };
    } catch (error) {
      return { hasState: false, findings: [unreadable(id, disk, textOf(error))] };
    }
  };
  return {
    id: 'smart',
    intervalMs: 3600_000,
    devices: () => seen,
    async run() {
      const disks: SeenDevice[] = [];
      const found: Finding[] = [];
      for (const disk of (await devices()).filter(isPhysical)) {
        const name = basename(disk.path);
        // Device names can change with a reboot.
        const bySerial = `smart-${disk.serial?.trim() || name}`;
        // Some USB enclosures report the same serial number for all of their disks.
        const id = disks.some((other) => other.id === bySerial) ? `${bySerial}-${name}` : bySerial;
        const { hasState, findings } = await inspect(id, disk);
        disks.push({ id, subject: `disk/${name}`, hasState });
        found.push(...findings);
      }
      seen = disks;
      return found;
    },
  };
}

const messagesOf = ({ smartctl }: SmartReport): string =>
  (smartctl?.messages ?? []).map(({ string }) => string).join(' ');

const isAsleep = (report: SmartReport): boolean => /is in (?:STANDBY|SLEEP)/.test(messagesOf(report));

/** smartctl recognizes some controllers, and asks for the option that selects a disk behind them. */
const isRaidVolume = ({ vendor, model }: BlockDevice, report: SmartReport): boolean =>
  /-d (?:sat\+)?(?:megaraid|cciss|3ware|aacraid|areca|hpt|sssraid)/.test(messagesOf(report)) ||
  /PERC|RAID|LOGICAL.VOLUME|DELLBOSS|^(?:LSI|AVAGO|BROADCOM|Adaptec|Areca)\b/i.test(`${vendor} ${model}`);

function unreadable(
  id: string,
  { path }: BlockDevice,
  evidence: Parameters<typeof finding>[2],
  severity: Finding['severity'] = 'unknown',
): Finding {
  return finding(id, severity, msg`[health.smartUnreadable] The SMART data of disk ${path} cannot be read.`, {
    subject: `disk/${basename(path)}`,
    evidence: evidence || undefined,
    remedy: msg`[health.smartUnreadableRemedy] Run 'smartctl -a ${path}'. For a disk behind a RAID controller, use the monitoring of the controller.`,
  });
}

function findingsOf(id: string, disk: BlockDevice, report: SmartReport): Finding[] {
  const { path, model, serial } = disk;
  const { health, wearout, attributes = [] } = smartState(report);
  if (health === 'UNKNOWN') {
    if (isAsleep(report) || isRaidVolume(disk, report)) return [];
    // No action of the administrator would make such a device report, so it must not keep the status unknown.
    const cannotReport =
      report.smart_support?.available === false || /Unknown USB bridge/.test(messagesOf(report));
    return [unreadable(id, disk, messagesOf(report), cannotReport ? 'info' : 'unknown')];
  }
  const log = report.nvme_smart_health_information_log ?? {};
  const counters = Object.entries({
    ...Object.fromEntries(
      attributes.filter(countsErrors).map(({ name, raw }) => [name, Number.parseInt(raw.string, 10)]),
    ),
    ...Object.fromEntries(
      Object.entries(report.scsi_error_counter_log ?? {}).map(([operation, errors]) => [
        `uncorrected_${operation}_errors`,
        errors.total_uncorrected_errors ?? 0,
      ]),
    ),
    media_errors: Number(log.media_errors ?? 0),
    grown_defects: report.scsi_grown_defect_list ?? 0,
  }).filter(([, count]) => count > 0);
  const symptoms = [
    ...new Set([
      ...counters.map(([name, count]) => `${name} ${count}`),
      ...attributes
        .filter(({ when_failed }) => when_failed === 'now')
        .map(({ name, raw }) => `${name} ${raw.string}`),
      ...(Number(log.critical_warning) > 0 ? [`critical_warning ${log.critical_warning}`] : []),
    ]),
  ];
  const isWorn = wearout !== undefined && wearout <= minWearoutPercent;
  if (health === 'PASSED' && symptoms.length === 0 && !isWorn) return [];
  const text =
    health === 'FAILED'
      ? msg`[health.smartFailed] Disk ${path} reports that it is failing.`
      : symptoms.length > 0
        ? msg`[health.smartErrors] Disk ${path} reports media errors.`
        : msg`[health.smartWorn] Disk ${path} has ${wearout ?? 0} % of its write endurance left.`;
  return [
    finding(id, health === 'FAILED' ? 'danger' : 'warning', text, {
      subject: `disk/${basename(path)}`,
      magnitude: counters.reduce((sum, [, count]) => sum + count, 0),
      evidence: [`${model ?? ''} ${serial ?? ''}`.trim(), `SMART ${health}`, ...symptoms]
        .filter(Boolean)
        .join(', '),
      remedy: msg`[health.smartRemedy] Check the backups of the guests on this disk, and replace the disk.`,
    }),
  ];
}
