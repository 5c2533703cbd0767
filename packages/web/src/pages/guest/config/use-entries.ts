/** Provides a guest's config to the tabs that display and edit it. */
import type { GuestState } from '@ryokan/api/guest-actions.ts';
import { lxcConfigGet, lxcPending } from '@ryokan/api/methods/lxc/lxc.ts';
import { qemuConfigGet, qemuPending } from '@ryokan/api/methods/qemu/qemu.ts';
import { cloudInitPending } from '@ryokan/api/methods/qemu/qemu-cloudinit.ts';
import { useMemo } from 'react';
import { type GuestRef, kindOf } from '../../../api/guest-kinds.ts';
import { invalidate, useCall } from '../../../api/query.ts';
import { run } from '../../../api/run.ts';
import { api } from '../../../api/session.ts';
import type { QueryState } from '../../../components/feedback/loaded.tsx';
import { translate, useT } from '../../../i18n/index.ts';
import { type ConfigEntry, entriesOf } from './config-model.ts';
import type { DialogTarget } from './dialog-target.ts';

export type Entries = ReadonlyMap<string, ConfigEntry>;

/** Fetches all config keys with their current and pending values. */
export function useEntries(guest: GuestRef): QueryState<Entries> {
  const { node, vmid } = guest;
  const { data, error, refetch } = useCall(kindOf(guest).pending, { node, vmid });
  const t = useT();
  // biome-ignore lint/correctness/useExhaustiveDependencies: the reasons are localized, and t changes with the language
  const entries = useMemo(() => data && entriesOf(data), [data, t]);
  return { data: entries, error, refetch };
}

/** Returns the guest that a dialog edits, along with the digest of the displayed config. */
export function dialogTarget(guest: GuestRef, state: GuestState, entries: Entries): DialogTarget {
  const { type, node, vmid } = guest;
  return { type, node, vmid, digest: entries.get('digest')?.value, running: state.status !== 'stopped' };
}

/** Queries to invalidate when a guest's config changes. */
export const configReads = [qemuPending, qemuConfigGet, cloudInitPending, lxcPending, lxcConfigGet] as const;

/** Discards the pending changes of the given keys, unless the config differs from the displayed one. */
export function revert(target: DialogTarget, keys: readonly string[]): Promise<unknown> {
  const { node, vmid, digest } = target;
  return run(translate('config.failed'), async () => {
    await api
      .call(kindOf(target).setConfig, { node, vmid, revert: keys.join(','), ...(digest ? { digest } : {}) })
      .finally(() => invalidate(...configReads));
  });
}
