/** Synchronizes with udev. */
import { run } from '../../host/process/exec.ts';

/** Waits for udev to create the nodes of new devices and to probe the content of changed ones. */
export async function waitForUdev(): Promise<void> {
  await run('udevadm', ['settle', '--timeout=10']).catch(() => {});
}
