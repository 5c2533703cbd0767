/** Implements `ryokan shutdown-san`, which systemd runs after the guests and the node have stopped. */
import { isMachineStopping } from '@ryokan/server/host/process/systemd.ts';
import { stopWaitingForPaths, syncBriefly } from '@ryokan/server/storage/hardware/san/shutdown.ts';
import { readSanDevices } from '@ryokan/server/storage/hardware/san/topology.ts';
import { note, Problem, parseOptions } from '../terminal.ts';

export async function shutdownSan(args: string[]): Promise<number> {
  parseOptions(args, {});
  // Running guests need the long timeouts to survive an outage.
  if (!(await isMachineStopping())) {
    note('the machine is not shutting down, so the SAN timeouts stay as they are');
    return 0;
  }
  if (readSanDevices().length > 0) await syncBriefly();
  const failures = await stopWaitingForPaths();
  if (failures.length > 0) throw new Problem(`the shutdown may wait for the SAN: ${failures.join('; ')}`);
  return 0;
}
