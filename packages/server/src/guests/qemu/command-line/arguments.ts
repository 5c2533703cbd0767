/**
 * Builds QEMU's argument list. Uses the escaped `-device driver,key=value` syntax, and JSON where QEMU
 * accepts it.
 */
import type { JsonObject } from '../qmp/client.ts';

export type OptionValue = string | number | boolean | undefined;

/**
 * Receives the parts of a device in the order that QEMU requires. Both the command line and the hotplug plan
 * (guests/qemu/hotplug/plan.ts) implement this interface. Each device is therefore described once, and is
 * identical whether it is added at start or hotplugged.
 */
export interface DeviceSink {
  device(driver: string, properties: Record<string, OptionValue>): void;
  object(type: string, id: string, properties?: JsonObject): void;
  blockdev(node: JsonObject): void;
  netdev(type: string, properties: Record<string, OptionValue>): void;
}

export class Arguments implements DeviceSink {
  readonly list: string[] = [];

  add(...args: string[]): void {
    this.list.push(...args);
  }

  /** Adds a device such as `-device virtio-net-pci,netdev=net0,mac=…`. Undefined values are omitted. */
  device(driver: string, properties: Record<string, OptionValue>): void {
    this.add('-device', optionText(driver, properties));
  }

  chardev(backend: string, properties: Record<string, OptionValue>): void {
    this.add('-chardev', optionText(backend, properties));
  }

  /**
   * Adds a character device backed by a Unix socket that accepts one client at a time. The VM starts without
   * waiting for a client.
   */
  socketChardev(id: string, path: string): void {
    this.chardev('socket', { id, path, server: true, wait: false });
  }

  /** Adds `-object {"qom-type":…,"id":…}`. */
  object(type: string, id: string, properties: JsonObject = {}): void {
    this.add('-object', JSON.stringify({ 'qom-type': type, id, ...properties }));
  }

  blockdev(node: JsonObject): void {
    this.add('-blockdev', JSON.stringify(node));
  }

  netdev(type: string, properties: Record<string, OptionValue>): void {
    this.add('-netdev', optionText(type, properties));
  }
}

/**
 * Formats `head,key=value,…` in QEMU's syntax. Booleans become `on` or `off`, and commas in values are
 * doubled.
 */
export function optionText(head: string, properties: Record<string, OptionValue>): string {
  const parts = [head];
  for (const [key, value] of Object.entries(properties)) {
    if (value === undefined) continue;
    const text = value === true ? 'on' : value === false ? 'off' : String(value);
    parts.push(`${key}=${text.replaceAll(',', ',,')}`);
  }
  return parts.filter(Boolean).join(',');
}
