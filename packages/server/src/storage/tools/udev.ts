/** Synchronizes with udev. */
import { run } from '../../host/process/exec.ts';
import { storageTimeoutFactor } from '../../util/slowdown.ts';

/** Waits for udev to create the nodes of new devices and to probe the content of changed ones. */
export async function waitForUdev(): Promise<void> {
  await run('udevadm', ['settle', `--timeout=${Math.ceil(10 * storageTimeoutFactor())}`]).catch(() => {});
}
