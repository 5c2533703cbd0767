/**
 * Checks that only the node that would start a guest can run. Each node publishes its failed checks by name,
 * and the comparison looks up the names. A name covers the part of the config that its check depends on, so a
 * result for an earlier config is never applied.
 */

import { msg } from '@ryokan/api/text.ts';
import type { GuestServices } from '../guests/core/guest-services.ts';
import { isScriptRefused } from '../guests/core/hookscript.ts';
import type { Guest } from '../guests/guest.ts';
import { readRunningOrPending } from '../network/sdn/config/documents.ts';
import { findById } from '../network/sdn/model.ts';
import { containerStartChecks } from './lxc/start-checks.ts';
import { vmStartChecks } from './qemu/start-checks.ts';
import type { StartCheck } from './start-check.ts';

/** `isFirstStart` adds the checks that a guest passes on every node once it has run on one, as for an imported config. */
export function startChecks(
  { store }: Pick<GuestServices, 'store'>,
  guest: Guest,
  { isFirstStart = false } = {},
): StartCheck[] {
  const { hookscript } = guest.config.properties;
  return [
    ...(guest.driver.type === 'qemu' ? vmStartChecks(guest, isFirstStart) : []),
    ...(guest.driver.type === 'lxc' && isFirstStart ? containerStartChecks(guest) : []),
    ...(hookscript ? [hookCheck(hookscript)] : []),
    ...vnetChecks(store, guest),
  ];
}

const hookCheck = (volid: string): StartCheck => ({
  name: `hook:${volid}`,
  key: 'hookscript',
  isColdStartOnly: true,
  run: async (services) =>
    (await isScriptRefused(services, volid))
      ? msg`[ha.hookRefused] its hook script '${volid}' is not the one that root@pam approved`
      : undefined,
});

export const bridgeOf = (key: string, text: string): string | undefined =>
  /^net\d+$/.test(key) ? /(?:^|,)bridge=([^,]+)/.exec(text)?.[1] : undefined;

/** A node's list of bridges does not show whether a name is that of the VNet or of the node's own interface. */
const vnetChecks = (store: GuestServices['store'], { vmid, config }: Guest): StartCheck[] =>
  Object.entries(config.properties).flatMap(([key, text]) => {
    const bridge = bridgeOf(key, text);
    if (!bridge || !findById(readRunningOrPending(store).vnets, bridge)) return [];
    const run = async (services: GuestServices) =>
      (await import('../network/sdn/runtime/name-conflicts.ts')).nameConflictOf(services, bridge, vmid);
    return [{ name: `vnet:${vmid}:${bridge}`, key, vnet: bridge, run }];
  });
