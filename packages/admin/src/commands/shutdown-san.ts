/** Implements `ryokan shutdown-san`, which systemd runs after the guests and the node have stopped. */
import { isMachineStopping } from '@ryokan/server/host/process/systemd.ts';
import { stopWaitingForPaths } from '@ryokan/server/storage/san/shutdown.ts';
import { note, Problem, parseOptions } from '../terminal.ts';

export async function shutdownSan(args: string[]): Promise<number> {
  parseOptions(args, {});
  // Running guests need the long timeouts to survive an outage.
  if (!(await isMachineStopping())) {
    note('the machine is not shutting down, so the SAN timeouts stay as they are');
    return 0;
  }
  const failures = await stopWaitingForPaths();
  if (failures.length > 0) throw new Problem(`the shutdown may wait for the SAN: ${failures.join('; ')}`);
  return 0;
}
