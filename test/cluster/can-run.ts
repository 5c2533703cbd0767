/** Tells the frozen instance of a guest on a fenced node from one that runs. */
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { cgroupMounts } from '@ryokan/server/host/process/cgroup.ts';

const sigkillBit = 0x100;

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

/** With cgroup v1, a frozen process is thawed in order to die, but never runs again once SIGKILL is pending. */
export function canRun(pid: number): boolean {
  const { v1, v2 } = cgroupMounts();
  const group = (line: RegExp) => line.exec(read(`/proc/${pid}/cgroup`))?.[1];
  if (/^FR/.test(read(`${v1.freezer}${group(/:freezer:(.*)/)}/freezer.state`))) return false;
  // While `cgroup.kill` ends a frozen process, `cgroup.events` reports "frozen 0" and no signal is shown as pending.
  for (let path = group(/^0::(.*)/m) ?? '/'; path !== '/'; path = dirname(path))
    if (read(`${v2?.path}${path}/cgroup.freeze`).startsWith('1')) return false;
  const status = read(`/proc/${pid}/status`);
  const pending = Number.parseInt(/^ShdPnd:\t\w+(\w{3})$/m.exec(status)?.[1] ?? '0', 16);
  return /^State:\t[RSD]/m.test(status) && (pending & sigkillBit) === 0;
}
