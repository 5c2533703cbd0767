/** The files of /etc/pve whose content depends on the node that shows them. */
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readMembers } from '../cluster/members-document.ts';
import { quorumLoss } from '../cluster/quorum.ts';
import type { ConfigStore } from '../config-store/store.ts';
import { readTextIfPresent } from '../host/files.ts';
import type { DataPaths } from '../host/paths.ts';
import { withAbsolutePathLines, withStoredPathLines } from '../storage/core/config/relative-paths.ts';
import { storageConfigPath } from '../storage/core/config/storage-config.ts';

export interface HostViews {
  /** Read-only files in the top directory, by name. */
  readonly generated: Readonly<Record<string, () => string>>;
  /** Converts a stored document to the content of its file. */
  toFile(path: string, text: string): string;
  /** Reverses `toFile`. */
  toDocument(path: string, text: string): string;
}

export const noHostViews: HostViews = {
  generated: {},
  toFile: (_path, text) => text,
  toDocument: (_path, text) => text,
};

export const hostViews = (store: ConfigStore, node: string, paths: DataPaths): HostViews => ({
  generated: { '.members': () => membersFile(store, node, paths) },
  toFile: (path, text) => (path === storageConfigPath ? withAbsolutePathLines(text, paths) : text),
  toDocument: (path, text) => (path === storageConfigPath ? withStoredPathLines(text, paths) : text),
});

const onlineFile = (paths: DataPaths): string => join(paths.run, 'online-nodes');

/** Called by the daemon, which alone knows whether the other nodes respond. */
export function writeOnlineNodes(paths: DataPaths, nodes: readonly string[]): void {
  writeFileSync(`${onlineFile(paths)}.new`, nodes.join('\n'));
  renameSync(`${onlineFile(paths)}.new`, onlineFile(paths));
}

/** Returns `.members`. It is JSON in the layout of Proxmox VE, because scripts also read it line by line. */
function membersFile(store: ConfigStore, node: string, paths: DataPaths): string {
  const members = readMembers(store);
  const head = `{\n"nodename": "${node}",\n"version": ${members?.version ?? 0}`;
  if (!members) return `${head}\n}\n`;
  const online = [node, ...(readTextIfPresent(onlineFile(paths)) ?? '').split('\n')];
  const nodes = Object.entries(members.nodes).map(
    ([name, { id, address }]) =>
      `  "${name}": { "id": ${id}, "online": ${online.includes(name) ? 1 : 0}, "ip": "${address}"}`,
  );
  const cluster = `"name": "${members.name}", "version": ${members.version}, "nodes": ${nodes.length}`;
  const quorate = quorumLoss(paths) ? 0 : 1;
  return `${head},\n"cluster": { ${cluster}, "quorate": ${quorate} },\n"nodelist": {\n${nodes.join(',\n')}\n  }\n}\n`;
}
