/**
 * Keeps the fault of a device open until there is evidence of health. A dying disk often stops reporting its state or
 * leaves the bus, and its check then has nothing to report.
 */
import { msg, textIn } from '@ryokan/api/text.ts';
import { type Finding, finding, type HealthCheck, normalId } from '../host/health-check.ts';
import type { MemoryBackedFile } from './memory-backed-file.ts';
import { parseObject } from './results.ts';

interface Remembered {
  readonly faults: readonly Finding[];
  /** IDs of the devices of the previous run. */
  readonly seen: readonly string[];
}

const isFault = ({ severity }: Finding): boolean => severity === 'warning' || severity === 'danger';

/** A mute of the finding `ID-missing` confirms that the device was removed on purpose. */
export function withDeviceFaults(
  check: HealthCheck,
  file: Pick<MemoryBackedFile, 'read' | 'write'>,
  isMuted: (id: string) => boolean,
): HealthCheck {
  return {
    ...check,
    inputs() {
      const { faults = [] } = parseObject<Remembered>(file.read());
      return [check.inputs?.(), ...faults.filter((fault) => isMuted(missingId(fault))).map(missingId)].join();
    },
    async run() {
      const current = await check.run();
      const devices = check.devices?.() ?? [];
      const { faults = [], seen = [] } = parseObject<Remembered>(file.read());
      const deviceOf = (fault: Finding) => devices.find(({ id }) => id === fault.id);
      // After a reboot, another known disk can have the name of the missing one. That is not a replacement.
      const isReplaced = (fault: Finding) =>
        devices.some(
          ({ id, subject, hasState }) => hasState && subject === fault.subject && !seen.includes(id),
        );
      const kept = faults.filter((fault) => {
        if (current.some((found) => found.id === fault.id && isFault(found))) return false;
        const device = deviceOf(fault);
        return device ? !device.hasState : !isReplaced(fault) && !isMuted(missingId(fault));
      });
      const findings = [...current.filter(({ id }) => !kept.some((fault) => fault.id === id)), ...kept];
      const open = findings.filter((found) => kept.includes(found) || (isFault(found) && deviceOf(found)));
      await file.write(
        JSON.stringify(open.length === 0 ? {} : { faults: open, seen: devices.map(({ id }) => id) }),
      );
      return findings.map((found) =>
        kept.includes(found) && !deviceOf(found) ? missingFinding(found) : found,
      );
    },
  };
}

const missingId = ({ id }: Finding): string => `${normalId(id)}-missing`;

function missingFinding(fault: Finding): Finding {
  const text = msg`[health.deviceMissing] A faulty device has disappeared. Its last state was: ${textIn(fault, 'text') ?? ''}`;
  const remedy = msg`[health.deviceMissingRemedy] It may have failed completely. If you have removed it on purpose, mute this finding, which closes it.`;
  return finding(missingId(fault), 'danger', text, {
    subject: fault.subject,
    evidence: textIn(fault, 'evidence'),
    remedy,
  });
}
