/** How the task that receives a guest tells the daemon where it listens, and learns that all has been sent. */
import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { DataPaths } from '../host/paths.ts';
import type { Landing } from '../migration/protocol.ts';

const landingPath = (paths: DataPaths, name: number | string): string =>
  join(paths.qemuRun, `${name}.landing`);
const sentPath = (paths: DataPaths, name: number | string): string => join(paths.qemuRun, `${name}.sent`);

export function announceLanding(paths: DataPaths, name: number | string, landing: Landing): void {
  // The daemon may read it at any moment.
  const path = landingPath(paths, name);
  writeFileSync(`${path}.new`, JSON.stringify(landing), { mode: 0o600 });
  renameSync(`${path}.new`, path);
}

/** Undefined as long as nothing listens. */
export function readLanding(paths: DataPaths, name: number | string): Landing | undefined {
  const path = landingPath(paths, name);
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Landing) : undefined;
}

/** How long the new node lets the old one wait for its answer (ms), and how often it looks. */
const landingPatience = 300;
const lookEvery = 2;

/** Waits a moment for it: the old node learns at once where to send the guest. */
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
