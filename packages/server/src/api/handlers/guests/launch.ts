/** Handlers for launching guests and for the catalog of cloud images. */
import {
  imageCatalogList,
  imageCatalogRemove,
  imageCatalogSet,
  imageSave,
  launchCreate,
  launchOptions,
  launchResult,
} from '@ryokan/api/methods/guests/launch.ts';
import { imageCheck } from '@ryokan/api/methods/storage/registries.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { withTexts } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { rootUser } from '../../../access/user-config.ts';
import { clusterClient } from '../../../cluster/rpc/cluster-client.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { planClone } from '../../../guests/core/copy/clone.ts';
import { claimGuest } from '../../../guests/core/guest-store.ts';
import { loadGuest } from '../../../guests/guest.ts';
import { canForwardTo, forwardRights } from '../../../guests/network/port-forwards.ts';
import { portRangeOfPool } from '../../../guests/network/port-ranges.ts';
import {
  cloudImage,
  cloudImageIds,
  isSigned,
  removeCloudImage,
  setCloudImage,
} from '../../../launch/images/catalog.ts';
import { assertImageNameFree, cloneRequestOf, imagePool, saveImage } from '../../../launch/images/save.ts';
import { launchGuests } from '../../../launch/launch.ts';
import { checkImage } from '../../../launch/lxc/image-check.ts';
import { listOffers } from '../../../launch/offers.ts';
import { usableBridges, usablePools, usableStorages } from '../../../launch/places.ts';
import { planLaunch } from '../../../launch/plan.ts';
import { assertIsNewStack, assertLaunchable } from '../../../launch/preflight.ts';
import { LaunchResults } from '../../../launch/results.ts';
import type { LaunchTask } from '../../../launch/steps.ts';
import { bridgeOwners } from '../../../network/bridge-owners.ts';
import { natBridge } from '../../../network/nat-bridge.ts';
import type { Services } from '../../../node/services.ts';
import { catalogImages } from '../../../storage/sources/templates/defaults.ts';
import { withCurrentTask } from '../../../tasks/current-task.ts';
import type { TaskContext } from '../../../tasks/task.ts';
import { authorize, type Caller } from '../../authorize.ts';
import { createCall } from '../../call.ts';
import type { HandlerTable } from '../../handler-table.ts';
import { bandwidthLimitFor } from '../../policy/bandwidth-limit.ts';
import { authorizePoolUse } from '../../policy/pool-access.ts';
import { registryClient, urlReach } from '../../policy/url-policy.ts';
import { authorizeVmidUse } from '../../policy/vmid-access.ts';
import { authorizeClone } from './clone.ts';

const bit = (value: boolean | undefined): 0 | 1 => (value ? 1 : 0);

export function launchHandlers(table: HandlerTable, services: Services): void {
  const results = new LaunchResults(services);
  table.on(launchResult, ({ upid }, call) => results.list(call, upid));
  table.on(launchOptions, async ({ node }, call) => {
    const pools = usablePools(services, call);
    const { offers, problems } =
      pools.length > 0 ? await listOffers(services, call) : { offers: [], problems: [] };
    const bridges = await usableBridges(services, call);
    const nat = natBridge(services)?.name;
    const owners = bridgeOwners(services.store);
    return {
      images: offers.map(({ source, ...offer }) => ({
        ...offer,
        kind: source.kind === 'file' ? 'cloud' : source.kind === 'registry' ? 'container' : source.kind,
        upload: bit(offer.image.includes(':')),
      })),
      applications: catalogImages.map(({ reference, headline }) => ({
        image: reference,
        ...withTexts({ description: headline }),
      })),
      storages: {
        qemu: await usableStorages(services, call, 'images'),
        lxc: await usableStorages(services, call, 'rootdir'),
      },
      bridges,
      'private-bridges': bridges.filter((name) => owners.has(name)),
      'forward-bridges': bridges.filter((name) => canForwardTo(services, name)),
      'forward-pools': pools.filter((pool) =>
        forwardRights(call, node, portRangeOfPool(services.store, pool)),
      ),
      ...(nat && bridges.includes(nat) ? { 'nat-bridge': nat } : {}),
      'may-change-network': bit(call.can(`/nodes/${node}`, ['Sys.Modify'])),
      pools,
      problems: problems.map((message) => withTexts({ message })),
    };
  });
  table.onTask(launchCreate, {
    async check(params, call) {
      authorizePoolUse(services, call, params.pool);
      const plan = await planLaunch(services, call, params);
      assertIsNewStack(services, call, plan);
      await assertLaunchable(services, plan);
    },
    async plan(params, call) {
      const { offer, network, names } = await planLaunch(services, call, params);
      if (!offer.cached) skipInDryRun(`downloads ${offer.image}`);
      if (network?.isNew) skipInDryRun(`creates the bridge ${network.bridge} with DHCP and NAT`);
      skipInDryRun(`creates and starts ${names.join(', ')}`);
    },
    run: (params, task) =>
      launchGuests(services, registryClient(services, task), params, withSteps(table, services, task)),
  });
  table.on(imageCheck, ({ vmid }, call) =>
    checkImage(services, { caller: call, reach: urlReach(services, call.user) }, vmid, call.signal),
  );
  catalogHandlers(table, services);
  saveHandler(table, services);
}

function saveHandler(table: HandlerTable, services: Services): void {
  table.onTask(imageSave, {
    async check(params, call) {
      const { vmid, newid, name } = params;
      const pool = imagePool(services, call, params);
      if (!call.can(`/vms/${newid}`, ['VM.Allocate']))
        call.authorize(pool === undefined ? `/vms/${newid}` : `/pool/${pool}`, ['VM.Allocate']);
      authorizePoolUse(services, call, pool);
      const { driver } = loadGuest(services, vmid);
      authorizeClone(services, call, driver, await planClone(services, driver, cloneRequestOf(params)));
      await assertImageNameFree(services, call, name);
      await authorizeVmidUse(services, call, newid);
      const { store, settings } = services;
      await claimGuest(store, driver.type, settings.node, newid, call.user, driver.cloning.claimLock, pool);
      return [{ name: 'guest.remove-claim', args: { vmid: newid } }];
    },
    run(params, task) {
      const pool = imagePool(services, callOf(services, task), params);
      const limitFor = bandwidthLimitFor(services, task.user, 'clone', undefined);
      return saveImage(services, pool === undefined ? params : { ...params, pool }, limitFor, task);
    },
  });
}

function catalogHandlers(table: HandlerTable, { store }: Services): void {
  table.on(imageCatalogList, () =>
    cloudImageIds(store)
      .flatMap((id) => cloudImage(store, id) ?? [])
      .map((image) => ({ ...image, signed: bit(isSigned(image)), disable: bit(image.disable) })),
  );
  table.on(imageCatalogSet, async ({ id, delete: deleted = '', ...change }, call) => {
    await setCloudImage(store, id, change, splitList(deleted), call.user);
    return null;
  });
  table.on(imageCatalogRemove, async ({ id }, call) => {
    await removeCloudImage(store, id, call.user);
    return null;
  });
}

export const callOf = (services: Services, task: TaskContext) =>
  createCall(services, { user: task.user, remote: 'local', source: task });

function withAccessTo(caller: Caller, vmid: number): Caller {
  const granted = `/vms/${vmid}`;
  return {
    user: caller.user,
    isRoot: caller.isRoot,
    can: (path, privileges, any) => path === granted || caller.can(path, privileges, any),
    authorize(path, privileges, any) {
      if (path !== granted) caller.authorize(path, privileges, any);
    },
  };
}

/** Runs task methods in this worker, with the checks of the dispatcher. Other methods go to the daemon. */
export function withSteps(table: HandlerTable, services: Services, parent: TaskContext): LaunchTask {
  const { node } = services.settings;
  return {
    ...parent,
    async step(method, values, { asRoot, publicTemplate, signal = parent.signal } = {}) {
      signal.throwIfAborted();
      const task = { ...parent, signal, user: asRoot ? rootUser : parent.user };
      const params: Record<string, unknown> = requireValid(method.params, { ...values, node });
      const entry = table.get(method.id);
      if (entry?.kind !== 'task') {
        await clusterClient(services, { user: task.user, signal, sendsSteps: true }).send(
          node,
          method,
          params,
        );
        return;
      }
      const call = callOf(services, task);
      authorize(
        method.permission,
        params,
        publicTemplate ? withAccessTo(call, publicTemplate) : call,
        services.access,
      );
      try {
        for (const { name, args } of (await entry.handler.check?.(params, call)) ?? []) task.undo(name, args);
        await withCurrentTask(task, () => entry.handler.run(params, task));
      } catch (error) {
        await task.rollBack();
        throw error;
      }
      task.keep();
    },
  };
}
