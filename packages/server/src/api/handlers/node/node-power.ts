/** Handlers for rebooting and shutting down the host, and for the related HA operations. */
import { existsSync } from 'node:fs';
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import { nodeLeaveHa, nodePower, nodeTestWatchdog } from '@ryokan/api/methods/node/node-power.ts';
import { msg } from '@ryokan/api/text.ts';
import { runningVmids } from '../../../guests/running.ts';
import { testWatchdog } from '../../../ha/runtime/watchdog-test.ts';
import { requireWatchdog } from '../../../host/hardware/watchdog.ts';
import { ownsMachine } from '../../../host/node-settings.ts';
import { run } from '../../../host/process/exec.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { HandlerTable } from '../../handler-table.ts';

/** Maximum time in ms that a request waits for the node to leave HA. */
const haLeaveTimeoutMs = 10_000;

export function powerHandlers(table: HandlerTable, { ha, paths, settings }: DaemonServices): void {
  const assertOwnsMachine = () => {
    if (ownsMachine(paths)) return;
    throw new RyokanError(
      'unsupported',
      msg(
        'node.sharesMachine',
      )`Node '${settings.node}' shares its machine with others (its data is not in the usual folder), so it cannot restart it`,
    );
  };
  const assertPowerControlAvailable = () => {
    assertOwnsMachine();
    if (!existsSync('/run/systemd/system'))
      throw new RyokanError(
        'unsupported',
        msg('node.noSystemd')`systemd does not run this machine; restart or shut it down yourself`,
      );
  };
  const power = async ({ command }: ParamsOf<typeof nodePower>) => {
    assertPowerControlAvailable();
    await run('systemctl', ['--no-block', command === 'reboot' ? 'reboot' : 'poweroff']);
    return null;
  };
  table.on(nodePower, power, { plan: assertPowerControlAvailable });
  table.on(nodeLeaveHa, async ({ ending }) => {
    const isDone = await ha.leave(ending === 'none' ? undefined : ending, haLeaveTimeoutMs);
    const done: 0 | 1 = isDone ? 1 : 0;
    return { done };
  });
  const assertMachineIdle = () => {
    assertOwnsMachine();
    const running = runningVmids(paths);
    if (running.length > 0)
      throw new RyokanError(
        'state',
        msg(
          'ha.testWithGuests',
        )`The test resets this node. Shut its guests down or migrate them first: ${running.join(', ')}`,
      );
  };
  const resetByWatchdog = async () => {
    assertMachineIdle();
    await testWatchdog(paths, await requireWatchdog(settings.watchdog));
    return null;
  };
  // A dry run does not select a watchdog, because doing so may load a kernel module.
  table.on(nodeTestWatchdog, resetByWatchdog, { plan: assertMachineIdle });
}
