/** Tests that an array locks a node out of a storage's LUN, and then enables the storage's persistent reservations. */
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { catalog } from '../../config-store/catalog/catalog.ts';
import { reservationLock } from '../../ha/runtime/reservation-keeper.ts';
import { run } from '../../host/process/exec.ts';
import type { Services } from '../../node/services.ts';
import { updateDefinition } from '../../storage/core/config/definitions.ts';
import { isForNode, isShared } from '../../storage/core/config/storage-config.ts';
import type { StorageConfig } from '../../storage/core/driver.ts';
import { nodeNamesOf } from '../../storage/hardware/san/cluster-status.ts';
import { openLogicalVolumes } from '../../storage/hardware/san/open-volumes.ts';
import type { Registrant } from '../../storage/hardware/san/reservation-commands.ts';
import {
  baseLunOf,
  keyOf,
  keyPrefix,
  readRegistrations,
  reservationOption,
  usablePathsOf,
} from '../../storage/hardware/san/reservations.ts';
import { readSanDevices, type SanDevice } from '../../storage/hardware/san/topology.ts';
import { lvmReport } from '../../storage/tools/lvm.ts';
import type { TaskContext } from '../../tasks/task.ts';
import { deadline } from '../../util/deadline.ts';
import { waitUntil } from '../../util/wait-until.ts';

const registrationTimeout = deadline(30_000, 'load');
const stateError = (text: AnyText) => new RyokanError('state', text);

/** Throws 'state' if the storage or the cluster cannot use reservations. Returns the other nodes of the storage. */
export function requireReservationPeers(services: Services, storage: string): string[] {
  const config = services.storage.config(storage);
  const { base = '' } = config.properties;
  const provider = services.storage.configs().find((other) => base.startsWith(`${other.storage}:`));
  if (config.type !== 'lvm' || !isShared(config) || !['iscsi', 'nvmeof'].includes(provider?.type ?? ''))
    throw stateError(
      msg`[san.reservationsNeedSan] storage '${storage}' must be a shared LVM storage whose 'base' is an iSCSI LUN or an NVMe namespace`,
    );
  const peers = nodeNamesOf(services).filter(
    (node) => node !== services.settings.node && isForNode(config, node),
  );
  if (peers.length === 0)
    throw stateError(
      msg`[san.reservationsNeedPeers] storage '${storage}' must be available on a second node`,
    );
  return peers;
}

export async function testReservations(
  services: Services,
  storage: string,
  task: TaskContext,
): Promise<void> {
  const { store, paths, settings, locks } = services;
  const peers = requireReservationPeers(services, storage);
  await services.storage.driver(storage);
  const test = async () => {
    const lun = await requireTestableLun(services, services.storage.config(storage));
    const key = keyOf(settings.node);
    // This makes the other daemons register. If the test fails, all daemons release the LUN and remove their keys.
    await catalog.sanRegistration.update(store, [settings.node], (own = { key, luns: {} }) => ({
      ...own,
      luns: { ...own.luns, [lun.wwid]: [] },
      testedLun: lun.wwid,
    }));
    await testLockout(lun, key, task, () => waitForPeers(services, peers, lun, task));
    const context = { store, paths, node: settings.node, author: task.user };
    await updateDefinition(context, storage, {
      values: { [reservationOption]: 1 },
      remove: [],
      isArrayTested: true,
    });
  };
  await locks.with(reservationLock, test);
  task.log(
    msg`[san.reservationsEnabled] the array has passed; HA guests on storage '${storage}' now freeze in an outage`,
  );
}

async function requireTestableLun({ store }: Services, config: StorageConfig): Promise<SanDevice> {
  const { storage, properties } = config;
  const lun = baseLunOf(config, readSanDevices());
  const disks = (await lvmReport('pvs', ['vg_name'])).filter((row) => row.vg_name === properties.vgname);
  const [path] = lun ? usablePathsOf(lun) : [];
  if (
    !lun ||
    !path ||
    disks.length !== 1 ||
    !lun.paths.every(({ isUsable, isStandby }) => isUsable || isStandby)
  )
    throw stateError(
      msg`[san.reservationsNeedOneLun] storage '${storage}' must be on a single LUN, and all of its paths must work`,
    );
  if ((await openLogicalVolumes()).some((volume) => volume.startsWith(`${properties.vgname}/`)))
    throw stateError(
      msg`[san.reservationsNeedIdleNode] the test locks this node out of storage '${storage}' for a moment. Run it on a node whose guests and tasks do not use the storage`,
    );
  // A node that is still withdrawing could release the reservation at any time.
  const [node] = [...readRegistrations(store)].find(([, { luns }]) => luns[lun.wwid]) ?? [];
  if (node !== undefined)
    throw stateError(
      msg`[san.reservationsInUse] node '${node}' is already registered with LUN ${lun.wwid}. To repeat the test, turn off '${reservationOption}' and wait until all nodes are online`,
    );
  const foreign = (await path.keys()).filter((key) => !key.startsWith(keyPrefix));
  if (foreign.length > 0 || (await path.reservation()) === 'other')
    throw stateError(
      msg`[san.foreignReservation] another host has registered with LUN ${lun.wwid} or reserved it. Check it with 'sg_persist' or 'nvme resv-report', and remove that host's access first`,
    );
  return lun;
}

/** The reservation must wait for them, because it would reject the writes of their guests. */
async function waitForPeers(
  { store }: Services,
  peers: readonly string[],
  lun: SanDevice,
  task: TaskContext,
) {
  const missing = () => peers.filter((node) => !readRegistrations(store).get(node)?.luns[lun.wwid]);
  const timeoutMs = registrationTimeout.ms();
  if (await waitUntil(() => missing().length === 0, { intervalMs: 200, timeoutMs, signal: task.signal }))
    return;
  throw stateError(
    msg`[san.peersNotRegistered] these nodes have not registered with LUN ${lun.wwid}: ${missing().join(', ')}. Check that they are online, see the LUN, and have the package 'sg3-utils' for iSCSI or a host ID of their own for NVMe`,
  );
}

async function testLockout(
  lun: SanDevice,
  key: string,
  task: TaskContext,
  peersRegistered: () => Promise<void>,
) {
  const paths = usablePathsOf(lun);
  const step = async (expectation: AnyText, passes: (path: Registrant) => Promise<boolean>) => {
    for (const path of paths) {
      const failure = await passes(path).then(
        (ok) => (ok ? undefined : msg`[san.wrongResult] wrong result`),
        textOf,
      );
      if (failure !== undefined)
        throw stateError(
          msg`[san.arrayFailed] the array has failed the test on /dev/${path.device}, so its guests keep resetting their node. Expected: ${expectation} (${failure})`,
        );
    }
    task.log(expectation);
  };
  await step(msg`[san.keysPersist] the array keeps keys through a power loss`, async (path) => {
    await path.register(key);
    return path.survivesPowerLoss();
  });
  await peersRegistered();
  // An array that knows the command reports a conflict, because no node has this key.
  await step(
    msg`[san.canPreempt] the array can reserve the LUN, and abort the commands of a node`,
    async (path) => (await path.reserve(key)) && !(await path.preempt(key, keyPrefix)),
  );
  try {
    for (const path of paths) await path.unregister(key);
    await step(
      msg`[san.rejectsWrites] the array rejects the writes of a node without a key`,
      async (path) => !(await canWrite(path)),
    );
  } finally {
    for (const path of paths) await path.register(key);
  }
  await step(msg`[san.acceptsWrites] the array accepts the writes of a registered node`, canWrite);
  await paths[0]?.release(key);
}

/** Rewrites the first block with its own content. It holds LVM's label, which changes only with the size of the LUN. */
async function canWrite({ device }: Registrant): Promise<boolean> {
  const copy = [`if=/dev/${device}`, 'bs=4096', 'count=1', 'iflag=direct'];
  const timeout = deadline(30_000, 'load');
  // A path that cannot even read must not count as locked out.
  await run('dd', [...copy, 'of=/dev/null'], { timeout });
  const write = [`of=/dev/${device}`, 'oflag=direct', 'conv=notrunc,nocreat'];
  return (await run('dd', [...copy, ...write], { timeout, okCodes: [0, 1] })).code === 0;
}
