/**
 * Files through which the receiving task tells the daemon its endpoint and learns that the transfer is
 * complete.
 */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DataPaths } from '../host/paths.ts';
import type { Landing } from '../migration/protocol.ts';

const landingPath = (paths: DataPaths, name: number | string): string =>
  join(paths.qemuRun, `${name}.landing`);
const sentPath = (paths: DataPaths, name: number | string): string => join(paths.qemuRun, `${name}.sent`);

export function announceLanding(paths: DataPaths, name: number | string, landing: Landing): void {
  // Write atomically, because the daemon can read the file at any time.
  const path = landingPath(paths, name);
  writeFileSync(`${path}.new`, JSON.stringify(landing), { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

/** Returns the endpoint, or undefined if the task is not listening yet. */
export function readLanding(paths: DataPaths, name: number | string): Landing | undefined {
  const path = landingPath(paths, name);
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Landing) : undefined;
}

/** Maximum time that the target node holds the source's request while waiting for the endpoint. */
const landingPatience = 300;
const lookEvery = 2;

/** Waits briefly for the endpoint (long polling), so that the source node learns it as soon as it exists. */
export async function nextLanding(paths: DataPaths, name: number | string): Promise<Landing | undefined> {
  for (let waited = 0; ; waited += lookEvery) {
    const landing = readLanding(paths, name);
    if (landing || waited >= landingPatience) return landing;
    await sleep(lookEvery);
  }
}

export function markSent(paths: DataPaths, name: number | string): void {
  if (existsSync(landingPath(paths, name))) writeFileSync(sentPath(paths, name), '');
}

export const isSent = (paths: DataPaths, name: number | string): boolean => existsSync(sentPath(paths, name));

export function removeLanding(paths: DataPaths, name: number | string): void {
  for (const path of [landingPath(paths, name), sentPath(paths, name)]) rmSync(path, { force: true });
}
