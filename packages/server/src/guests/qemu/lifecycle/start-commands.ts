/**
 * Builds the QMP commands for settings that the command line cannot express. They are sent after QEMU starts
 * and before the guest runs.
 */
import { type QemuConfig, qemuNetKeys } from '@ryokan/api/schema/qemu-config.ts';
import { qemuNetFields } from '@ryokan/api/schema/qemu-net.ts';
import { vmMemoryMib } from '../command-line/context.ts';
import { optionOf } from '../config.ts';
import type { QmpArguments } from '../qmp/client.ts';

export interface QmpCommand {
  readonly execute: string;
  readonly arguments: QmpArguments;
}

/** Interval between the guest's memory statistics reports. Each report wakes up the guest. */
const balloonStatsIntervalSeconds = 2;

/** Returns the commands in the order in which they must run. */
export function startCommands(config: QemuConfig): QmpCommand[] {
  const commands: QmpCommand[] = [];
  for (const key of qemuNetKeys) {
    if (!optionOf(config, key, qemuNetFields)?.link_down) continue;
    commands.push({ execute: 'set_link', arguments: { name: key, up: false } });
  }
  if (config.balloon === 0) return commands;
  if (config.balloon !== undefined && config.balloon < vmMemoryMib(config)) {
    commands.push({ execute: 'balloon', arguments: { value: config.balloon * 1024 * 1024 } });
  }
  commands.push({
    execute: 'qom-set',
    arguments: {
      path: '/machine/peripheral/balloon0',
      property: 'guest-stats-polling-interval',
      value: balloonStatsIntervalSeconds,
    },
  });
  return commands;
}
