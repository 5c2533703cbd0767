/** Temporary folders that are also removed after Ctrl-C. They hold gigabytes, or a copy of the secret signing key. */
import { mkdtempSync, rmSync } from 'node:fs';
import { note } from '@ryokan/admin/terminal.ts';

const signals = ['SIGHUP', 'SIGINT', 'SIGTERM'] as const;
const folders = new Set<string>();

export function createScratchFolder(prefix: string): string {
  const folder = mkdtempSync(prefix);
  if (folders.size === 0) for (const signal of signals) process.on(signal, removeAllAndExit);
  folders.add(folder);
  return folder;
}

export function removeScratchFolder(folder: string): void {
  try {
    // A program that has received the same signal may still be writing.
    rmSync(folder, { recursive: true, force: true, maxRetries: 3 });
  } catch (error) {
    note(`could not remove the temporary folder ${folder}: ${String(error)}`);
  }
  folders.delete(folder);
  if (folders.size === 0) for (const signal of signals) process.off(signal, removeAllAndExit);
}

function removeAllAndExit(signal: NodeJS.Signals): void {
  for (const folder of folders) removeScratchFolder(folder);
  process.kill(process.pid, signal);
}
