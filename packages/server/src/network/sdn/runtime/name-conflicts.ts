/**
 * A node that joins or returns can have its own bridge with the name of a VNet. A guest config cannot tell the two
 * apart, so the node records which of its guests used the bridge when the conflict appeared.
 */
import { join } from 'node:path';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import type { ConfigStore } from '../../../config-store/store.ts';
import { defineStateFile } from '../../../host/records/state-file.ts';
import { interfaceExists } from '../../bridge.ts';
import { trialFolder } from '../../host/trial/state.ts';
import { bridgesIn } from '../config/cluster-rules.ts';
import { readRunningOrPending } from '../config/documents.ts';
import { readApplied } from './applied.ts';
import { namesInSdnFile } from './host-facts.ts';
import { isVnet } from './vnet-group.ts';

export interface VnetHost {
  readonly store: ConfigStore;
  readonly settings: { readonly node: string };
  readonly paths: { readonly root: string };
}

interface NameConflict {
  readonly bridge: string;
  readonly vmids: readonly number[];
}

const conflictsFile = defineStateFile<{ conflicts: NameConflict[] }, string>({
  path: (folder) => join(folder, 'sdn-name-conflicts.json'),
  schema: Type.Object({
    conflicts: Type.Array(Type.Object({ bridge: Type.String(), vmids: Type.Array(Type.Integer()) })),
  }),
  onDamage: 'reset',
});

/** A VNet is labeled only some time after a boot or a trial has created it, so the plans count too. */
export const isHostInterface = (host: VnetHost, name: string): boolean =>
  interfaceExists(name) &&
  !isVnet(name) &&
  ![host.paths.root, trialFolder(host)].some((folder) =>
    readApplied(folder).plan.vnets.some((vnet) => vnet.name === name),
  ) &&
  !namesInSdnFile().includes(name);

const guestsOn = ({ store, settings }: VnetHost, bridge: string): number[] =>
  [catalog.vmConfig, catalog.containerConfig].flatMap((kind) =>
    kind.list(store).flatMap(({ path, text }) => {
      const { node = '', vmid = '' } = kind.match(path) ?? {};
      return node === settings.node && bridgesIn(text).includes(bridge) ? [Number(vmid)] : [];
    }),
  );

/** Records new conflicts, forgets resolved ones, and returns the current ones. */
export async function recordNameConflicts(host: VnetHost): Promise<NameConflict[]> {
  const { vnets, version } = readRunningOrPending(host.store);
  const known = conflictsFile.read(host.paths.root)?.conflicts ?? [];
  // A missing document does not prove that a conflict is resolved.
  if (version === 0 && vnets.length === 0) return known;
  const conflicts = vnets
    .filter(({ id }) => isHostInterface(host, id))
    .map(({ id }) => known.find(({ bridge }) => bridge === id) ?? { bridge: id, vmids: guestsOn(host, id) });
  if (JSON.stringify(conflicts) !== JSON.stringify(known))
    await conflictsFile.write(host.paths.root, { conflicts });
  return conflicts;
}

/** Returns the reason if an interface of this node keeps the guest from using the VNet. */
export async function nameConflictOf(
  host: VnetHost,
  bridge: string,
  vmid: number,
): Promise<Text | undefined> {
  if (!isHostInterface(host, bridge)) return undefined;
  const conflicts = await recordNameConflicts(host);
  if (conflicts.some((conflict) => conflict.bridge === bridge && conflict.vmids.includes(vmid)))
    return undefined;
  return msg`[sdnNode.hostBridge] VNet '${bridge}' is not available on this node, which has its own interface with that name. Rename that interface, or run the guest on another node`;
}
