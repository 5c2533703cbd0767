/**
 * Manages helper processes that serve a VM's QEMU over a socket, such as swtpm and virtiofsd. See
 * helper-start.ts for how they are started.
 */
import { existsSync } from 'node:fs';
import { removeFiles } from '../../../host/files.ts';
import { readPidFile } from '../../../host/process/pidfile.ts';
import { signalProcess, waitForExit, waitForSlowExit } from '../../../host/process/terminate.ts';

/** Files that identify a helper process. */
export interface HelperFiles {
  readonly socket: string;
  readonly pidFile: string;
}

/**
 * Returns the path of the FIFO used to detect a helper's exit. The helper inherits an open descriptor for it,
 * so the reader gets EOF when the helper exits. See helper-watch.ts.
 */
export const livenessFifoPath = (socket: string): string => `${socket}-life`;

/** Time that a helper gets to exit on its own after QEMU has exited, and to exit after each signal. */
const selfExitTimeoutMs = 500;
const signalExitTimeoutMs = 3000;

/**
 * Stops a helper after its QEMU has exited and removes its files. Idempotent, and safe to call if the helper
 * never existed.
 */
export async function stopHelper({ socket, pidFile }: HelperFiles): Promise<void> {
  const process = existsSync(pidFile) ? readPidFile(pidFile) : undefined;
  if (process) {
    // A helper normally exits on its own when QEMU exits. Only a hung helper needs a signal.
    for (const signal of [undefined, 'SIGTERM', 'SIGKILL'] as const) {
      if (signal) signalProcess(process, signal);
      if (
        await (signal
          ? waitForSlowExit(process, signalExitTimeoutMs)
          : waitForExit(process, selfExitTimeoutMs))
      )
        break;
    }
  }
  removeFiles([socket, pidFile, livenessFifoPath(socket)]);
}
