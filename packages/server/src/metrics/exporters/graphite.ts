/** Graphite's plaintext protocol, over UDP or TCP. */
import type { Exporter, ServerSettings } from './exporter.ts';
import { numbersOf, type Snapshot, type Values } from './snapshot.ts';
import { tcpExporter, udpExporter } from './transports.ts';

/** Numbers that describe a guest instead of measuring it. */
const omittedKeys: ReadonlySet<string> = new Set(['template', 'pid', 'serial']);

export function graphiteExporter(settings: ServerSettings): Exporter {
  const lines = (snapshot: Snapshot) => graphiteLines(snapshot, settings.path);
  return settings.proto === 'tcp' ? tcpExporter(settings, lines) : udpExporter(settings, lines);
}

export function graphiteLines(
  { time, node, values, guests, storages }: Snapshot,
  root = 'proxmox',
): string[] {
  const lines = (object: string, numbers: Values) =>
    numbersOf(numbers)
      .filter(([[key = '']]) => !omittedKeys.has(key))
      .map(([keys, value]) => `${root}.${object}.${keys.map(segment).join('.')} ${value} ${time}\n`);
  return [
    ...lines(`nodes.${node}`, values),
    ...guests.flatMap((guest) => lines(`${guest.type}.${guest.vmid}`, { ...guest.values, vmid: guest.vmid })),
    ...storages.flatMap((storage) => lines(`storages.${node}.${storage.storage}`, storage.values)),
  ];
}

/** A dot, as in the name of a VLAN interface, would start another level. */
const segment = (key: string): string => key.replace(/[^\w-]/g, '-');
