/** Collects what the plan of a self-test needs to know about a node and the cluster's VMs. */

import { textOf } from '@ryokan/api/errors.ts';
import { backupDefaults } from '@ryokan/api/methods/backup/backup.ts';
import { sortBridges } from '@ryokan/api/methods/network/bridge-order.ts';
import { nodeNetwork } from '@ryokan/api/methods/network/node-network.ts';
import { nodeStatus, nodeVersion } from '@ryokan/api/methods/node/nodes.ts';
import { nodeStorageList } from '@ryokan/api/methods/storage/storage.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { minIoThreadBackupQemu } from '@ryokan/api/schema/qemu-drive.ts';
import { type AnyText, msg, textIn } from '@ryokan/api/text.ts';
import type { ConfigStore } from '../../config-store/store.ts';
import { guestOwner, salvageGuest, usedVmids } from '../../guests/core/guest-store.ts';
import { pendingReason } from '../../node/accelerator.ts';
import type { Services } from '../../node/services.ts';
import type { SelftestClient } from './client.ts';
import { type VmSpec, wizardCpu } from './presets.ts';
import { type CheckResult, failed, skipped } from './report.ts';

/** With less free memory or space, the test could harm the existing guests. */
const minFreeMiB = 512;
const minFreeBytes = minFreeMiB * 1024 ** 2;

export interface StorageFacts {
  readonly id: string;
  readonly content: readonly string[];
  readonly isShared: boolean;
  readonly obstacle: CheckResult | undefined;
  readonly backupObstacle: CheckResult | undefined;
}

export interface NodeFacts {
  /** The wizard's default VM on this node. */
  readonly vm: Omit<VmSpec, 'storage'>;
  readonly storages: readonly StorageFacts[];
  readonly kvmObstacle: CheckResult | undefined;
  readonly guestObstacle: CheckResult | undefined;
  /** Hardware and versions, for the report. */
  readonly summary: Record<string, string>;
}

/** `named` are the storages that the user has selected, if any. */
export async function surveyNode(
  services: Services,
  api: SelftestClient,
  node: string,
  named: readonly string[],
): Promise<NodeFacts> {
  const [status, version, bridges, defaults, rows] = await Promise.all([
    api.call(nodeStatus, { node }),
    api.call(nodeVersion, { node }),
    api.call(nodeNetwork, { node, type: 'any_bridge' }),
    api.call(backupDefaults, { node }),
    api.call(nodeStorageList, { node, enabled: true, format: true }),
  ]);
  const hook =
    'script' in defaults && named.length === 0
      ? skipped(
          msg`[selftest.hook] a backup would run the hook script in /etc/vzdump.conf. To allow that, select storages with --storages`,
        )
      : undefined;
  // The storage of a paired site can only be read.
  const used = rows.filter(({ storage, type }) =>
    named.length === 0 ? type !== 'site' : named.includes(storage),
  );
  const storages = used.map(async (row): Promise<StorageFacts> => {
    const id = row.storage;
    const obstacle = storageObstacle(id, row);
    const backupObstacle = obstacle ?? (await removalObstacle(services, row)) ?? hook;
    return { id, content: splitList(row.content), isShared: Boolean(row.shared), obstacle, backupObstacle };
  });
  const { accelerator, cpuinfo, memory, qemuversion = '' } = status;
  return {
    vm: {
      node,
      preset: 'l26',
      cpu: wizardCpu,
      // Emulated UEFI firmware spends most of its time waiting for a second CPU.
      cores: accelerator.name === 'kvm' ? Math.min(2, cpuinfo.cpus) : 1,
      hasIoThread: Number.parseInt(qemuversion, 10) >= minIoThreadBackupQemu,
      bridge: sortBridges(bridges.filter(({ active }) => active).map(({ iface }) => iface))[0],
    },
    storages: await Promise.all(storages),
    kvmObstacle: kvmObstacle(accelerator.name, textIn(accelerator, 'reason') ?? ''),
    guestObstacle:
      memory.available < minFreeBytes
        ? skipped(
            msg`[selftest.lowMemory] node '${node}' has less than ${minFreeMiB} MiB of available memory`,
          )
        : undefined,
    summary: {
      node,
      version: version.product ?? '',
      kernel: status['current-kernel'].release,
      qemu: qemuversion,
      cpu: `${cpuinfo.cpus} x ${cpuinfo.model}`,
      memory: `${Math.round(memory.total / 1024 ** 2)} MiB`,
      accelerator: accelerator.name,
      storages: used.map(({ storage, type }) => `${storage} (${type})`).join(', '),
    },
  };
}

/** A node that has just started does not know its accelerator yet, so the check itself must find out. */
export function kvmObstacle(accelerator: string, reason: AnyText): CheckResult | undefined {
  const isPending = typeof reason !== 'string' && reason.id === pendingReason.id;
  return accelerator === 'kvm' || isPending ? undefined : failed(reason);
}

/** The test creates no backup that it cannot remove. */
export async function removalObstacle(
  { storage }: Pick<Services, 'storage'>,
  { storage: id, type }: { readonly storage: string; readonly type: string },
): Promise<CheckResult | undefined> {
  if (Number(storage.config(id).properties['immutable-days']) > 0)
    return skipped(
      msg`[selftest.immutable] backups on storage '${id}' are immutable, so the test could not remove its own`,
    );
  if (type !== 'pbs') return undefined;
  try {
    if (await (await storage.driver(id)).datastore?.mayRemove?.()) return undefined;
    return skipped(
      msg`[selftest.mayNotRemove] the user of storage '${id}' lacks Datastore.Prune on the backup server, so the test could not remove its backup`,
    );
  } catch (error) {
    return skipped(
      msg`[selftest.removalUnknown] cannot check whether the test may remove its backup from storage '${id}': ${textOf(error)}`,
    );
  }
}

function storageObstacle(
  id: string,
  state: { active?: number; select_existing?: number; total?: number; avail?: number },
): CheckResult | undefined {
  if (!state.active) return failed(msg`[selftest.storageOffline] storage '${id}' is not online`);
  if (state.select_existing)
    return skipped(msg`[selftest.fixedVolumes] storage '${id}' cannot create volumes`);
  if (state.total && (state.avail ?? 0) < minFreeBytes)
    return skipped(msg`[selftest.lowSpace] storage '${id}' has less than ${minFreeMiB} MiB of free space`);
  return undefined;
}

/** Returns the wizard's `cpu` option and those of all VMs. Undefined means that a VM has none. */
export function configuredCpus(store: ConfigStore): (string | undefined)[] {
  const cpus = new Set<string | undefined>([wizardCpu]);
  for (const vmid of usedVmids(store)) {
    const owner = guestOwner(store, vmid);
    if (owner?.type !== 'qemu') continue;
    const { cpu, kvm, lock } = salvageGuest(store, 'qemu', owner.node, vmid).file.properties;
    if (kvm !== '0' && lock !== 'create') cpus.add(cpu?.replace(/^cputype=/, ''));
  }
  return [...cpus];
}
