/**
 * Checks that only the node that would start a guest can run. Each node publishes its failed checks by name,
 * and the preflight looks up the names. A name covers the part of the config that its check depends on, so a
 * result for an earlier config is never applied.
 */
import { msg } from '@ryokan/api/text.ts';
import { isScriptRefused } from '../../guests/core/hookscript.ts';
import type { Guest } from '../../guests/guest.ts';
import type { StartCheck } from '../../migration/preflight.ts';
import { vmStartChecks } from '../../migration/qemu/start-checks.ts';

export function startChecks(guest: Guest): StartCheck[] {
  const { hookscript } = guest.config.properties;
  return [
    ...(guest.driver.type === 'qemu' ? vmStartChecks(guest) : []),
    ...(hookscript ? [hookCheck(hookscript)] : []),
  ];
}

const hookCheck = (volid: string): StartCheck => ({
  name: `hook:${volid}`,
  isColdStartOnly: true,
  run: async (services) =>
    (await isScriptRefused(services, volid))
      ? msg('ha.hookRefused')`its hook script '${volid}' is not the one that root@pam approved`
      : undefined,
});
