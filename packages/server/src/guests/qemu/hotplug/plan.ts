/**
 * Hotplugs a device as a sequence of QMP commands, each paired with a rollback. Either all commands succeed
 * or all are rolled back.
 */

import { textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import type { DeviceSink, OptionValue } from '../command-line/arguments.ts';
import type { QmpCommand } from '../lifecycle/start-commands.ts';
import type { JsonObject, JsonValue, QmpClient } from '../qmp/client.ts';
import { releaseDevice } from './release.ts';

interface PlanStep {
  readonly command: QmpCommand;
  /** Rolls back the step. */
  readonly revert: (qmp: QmpClient) => Promise<unknown>;
}

/**
 * Timeout for unplugging a device during rollback. It is short because the guest has barely started to use
 * the device.
 */
const rollbackTimeoutMs = 3_000;

/**
 * Collects the devices and objects that a device builder emits, so that they can be added to a running VM.
 */
export class HotplugPlan implements DeviceSink {
  private readonly steps: PlanStep[] = [];

  device(driver: string, properties: Record<string, OptionValue>): void {
    const id = String(properties.id);
    this.add('device_add', { driver, ...typedProperties(properties) }, (qmp) =>
      releaseDevice(qmp, id, rollbackTimeoutMs),
    );
  }

  object(type: string, id: string, properties: JsonObject = {}): void {
    this.add('object-add', { 'qom-type': type, id, ...properties }, (qmp) =>
      qmp.execute('object-del', { id }),
    );
  }

  blockdev(node: JsonObject): void {
    const name = node['node-name'];
    this.add('blockdev-add', node, (qmp) => qmp.execute('blockdev-del', { 'node-name': name }));
  }

  netdev(type: string, properties: Record<string, OptionValue>): void {
    const { id } = properties;
    this.add('netdev_add', { type, ...properties }, (qmp) => qmp.execute('netdev_del', { id }));
  }

  /**
   * Runs the steps in order. If one fails, rolls back the earlier steps in reverse order and rethrows its
   * error. Rollback failures are passed to `log`.
   */
  async apply(qmp: QmpClient, log: (line: AnyText) => void): Promise<void> {
    const done: PlanStep[] = [];
    for (const step of this.steps) {
      try {
        await qmp.execute(step.command.execute, step.command.arguments, { timeout: stepTimeoutMs });
      } catch (error) {
        await rollBack(qmp, done, log);
        throw error;
      }
      done.push(step);
    }
  }

  private add(execute: string, args: JsonObject, revert: PlanStep['revert']): void {
    this.steps.push({ command: { execute, arguments: args }, revert });
  }
}

/** Timeout for each step. Opening an image on slow storage can take a while. */
const stepTimeoutMs = 30_000;

async function rollBack(qmp: QmpClient, done: PlanStep[], log: (line: AnyText) => void): Promise<void> {
  for (const { command, revert } of done.reverse()) {
    const { id, 'node-name': node } = command.arguments;
    await revert(qmp).catch((error: unknown) =>
      log(
        msg`[qemu.stepNotReverted] failed to revert ${command.execute} ${String(id ?? node ?? '')}: ${textOf(error)}`,
      ),
    );
  }
}

/**
 * Converts property values to their QOM types. The command line takes everything as strings, but since QEMU
 * 9.2 `device_add` requires the exact type. Older versions of QEMU accept both.
 */
function typedProperties(properties: Record<string, OptionValue>): Record<string, JsonValue | undefined> {
  return Object.fromEntries(Object.entries(properties).map(([name, value]) => [name, typed(name, value)]));
}

const numericProperties: ReadonlySet<string> = new Set(['vendorid', 'productid', 'hostbus']);
const stringProperties: ReadonlySet<string> = new Set(['port', 'hostport']);

function typed(name: string, value: OptionValue): JsonValue | undefined {
  if (value === undefined) return undefined;
  if (numericProperties.has(name)) return Number(value);
  if (stringProperties.has(name)) return String(value);
  // A 64-bit value does not fit into a JavaScript number.
  if (name === 'wwn') return BigInt(value);
  // This property is an on/off/auto enum rather than a boolean.
  if (name === 'write-cache') return value ? 'on' : 'off';
  return value;
}
