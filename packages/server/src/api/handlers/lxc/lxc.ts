/** Container queries and synchronous updates. See lxc-tasks.ts for long-running operations. */

import { RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  lxcConfigGet,
  lxcConfigSet,
  lxcFeature,
  lxcIndex,
  lxcInterfaces,
  lxcList,
  lxcPending,
  lxcStatusCurrent,
  lxcStatusIndex,
} from '@ryokan/api/methods/lxc/lxc.ts';
import { lxcSnapshotConfig } from '@ryokan/api/methods/lxc/lxc-snapshots.ts';
import { lxcDiskFree, lxcUnlock } from '@ryokan/api/methods/lxc/lxc-volumes.ts';
import { haFreezeOf } from '@ryokan/api/schema/resource.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { pendingRows, withPending } from '../../../guests/core/config/config-change.ts';
import type { ConfigProperties } from '../../../guests/core/config/config-file.ts';
import { configResponse, pendingResponse } from '../../../guests/core/config/config-response.ts';
import type { HotplugProblems } from '../../../guests/core/config/hotplug-result.ts';
import { readPendingReasons } from '../../../guests/core/config/pending-reasons.ts';
import { readGuest } from '../../../guests/core/guest-store.ts';
import { authorizeSkiplock } from '../../../guests/core/permissions.ts';
import { sectionOf } from '../../../guests/core/snapshots/section.ts';
import type { GuestSummary } from '../../../guests/core/summary.ts';
import { editsVariables } from '../../../guests/lxc/application/variables.ts';
import { changeOf } from '../../../guests/lxc/config-change.ts';
import { missingFeature } from '../../../guests/lxc/features.ts';
import { containerInterfaces } from '../../../guests/lxc/interfaces.ts';
import { requireRunningContainer } from '../../../guests/lxc/lifecycle/power.ts';
import { unlockContainer, volumeSpaces } from '../../../guests/lxc/maintenance.ts';
import { authorizeLxcChange } from '../../../guests/lxc/permissions.ts';
import { lxcRunPaths } from '../../../guests/lxc/run-paths.ts';
import { planContainerUpdate, type UpdateOptions, updateContainer } from '../../../guests/lxc/update.ts';
import { unmountedSpace } from '../../../guests/lxc/volumes/unmounted-space.ts';
import { guestHaStatus } from '../../../ha/cluster-state.ts';
import { mountedSpace } from '../../../host/mounted-space.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { assertHotplugged, withUndo } from '../../inline-change.ts';
import { shownConfig } from '../../policy/guest-secrets.ts';
import type { LxcDaemonServices } from './services.ts';

export function lxcHandlers(table: HandlerTable, services: LxcDaemonServices): void {
  configHandlers(table, services);
  statusHandlers(table, services);
}

function configHandlers(table: HandlerTable, services: LxcDaemonServices): void {
  const { store, settings } = services;
  const read = (vmid: number) => readGuest(store, 'lxc', settings.node, vmid);
  const readFor = (call: Call, vmid: number) => {
    const { file, digest } = read(vmid);
    return { file: shownConfig(call, vmid, file), digest };
  };
  table.on(lxcConfigGet, ({ vmid, current, snapshot }, call) => {
    const { file, digest } = readFor(call, vmid);
    if (snapshot !== undefined) {
      const saved = file.snapshots[snapshot];
      if (!saved)
        throw new RyokanError('not-found', msg`[snapshot.missing] snapshot '${snapshot}' does not exist`);
      return { ...typedValues(saved), digest };
    }
    const values = current ? file.properties : withPending(file.properties, file.pending);
    return { ...typedValues(values), digest };
  });
  table.on(lxcSnapshotConfig, ({ vmid, snapname }, call) =>
    typedValues(sectionOf(readFor(call, vmid).file, snapname)),
  );
  table.on(lxcPending, ({ vmid }, call) => {
    const guest = read(vmid);
    const reasons = readPendingReasons(lxcRunPaths(services.paths, vmid).waiting, guest.file);
    return pendingResponse(
      'lxc',
      pendingRows({ ...guest, file: shownConfig(call, vmid, guest.file) }, reasons),
    );
  });
  table.on(lxcFeature, async ({ vmid, feature, snapname }) => {
    const { file } = read(vmid);
    const properties = snapname === undefined ? file.properties : file.snapshots[snapname];
    if (!properties)
      throw new RyokanError(
        'not-found',
        msg`[snapshot.missing] snapshot '${String(snapname)}' does not exist`,
      );
    const reason = await missingFeature(services, vmid, properties, feature, snapname);
    return reason === undefined
      ? { hasFeature: 1 as const }
      : { hasFeature: 0 as const, ...withTexts({ reason }) };
  });
  const authorizeUpdate = (params: ParamsOf<typeof lxcConfigSet>, call: Call): UpdateOptions => {
    read(params.vmid);
    const change = changeOf(params);
    const set = editsVariables(params) ? { ...change.set, env: '' } : change.set;
    authorizeLxcChange(services, call, params.vmid, { ...change, set });
    return { change, variables: params, digest: params.digest, author: call.user };
  };
  table.on(
    lxcConfigSet,
    async (params, call) => {
      const options = authorizeUpdate(params, call);
      let problems: HotplugProblems = {};
      const reply = await withUndo(services, call, async (context) => {
        problems = await updateContainer(services, params.vmid, options, context);
      });
      assertHotplugged(problems);
      return reply;
    },
    {
      plan: async (params, call) => {
        await planContainerUpdate(services, params.vmid, authorizeUpdate(params, call));
      },
    },
  );
}

/** Like `configResponse`, but raw LXC lines become key-value pairs. */
function typedValues(values: ConfigProperties): Record<string, unknown> {
  const { lxc, ...rest } = values;
  const typed: Record<string, unknown> = configResponse('lxc', rest);
  if (lxc !== undefined) typed.lxc = lxc.split('\n').map(rawPair);
  return typed;
}

function rawPair(line: string): [string, string] {
  const [, key = '', value = ''] = /^(lxc\.[^\s:=]+)\s*[:=]\s*(.*)$/i.exec(line) ?? [];
  return [key, value];
}

function statusHandlers(table: HandlerTable, services: LxcDaemonServices): void {
  const { containers, guests, resources, sampler, settings, store } = services;
  // The guest index includes the guests of all nodes.
  const isLocalContainer = (guest: GuestSummary | undefined) =>
    guest?.type === 'lxc' && guest.node === settings.node;
  const assertContainerExists = (vmid: number) => {
    if (!isLocalContainer(guests.get(vmid))) readGuest(store, 'lxc', settings.node, vmid);
  };
  const state = (vmid: number) => {
    resources.updateGuest(vmid);
    const row = resources.get(`lxc/${vmid}`);
    const guest = guests.get(vmid);
    const running = containers.get(vmid);
    const { name, template, mem, maxmem, maxdisk, netin, netout, diskread, diskwrite, cpu, uptime } =
      row ?? {};
    const { tags, lock, error, warning, texts } = row ?? {};
    return {
      vmid,
      type: 'lxc' as const,
      name,
      status: running ? ('running' as const) : ('stopped' as const),
      cpus: guest?.cpus ?? 1,
      cpu,
      mem,
      maxmem,
      netin,
      netout,
      diskread,
      diskwrite,
      uptime,
      swap: running ? (sampler.guest(vmid).swap ?? 0) : 0,
      maxswap: guest?.maxswap ?? 0,
      disk: (running && mountedSpace(running.process.pid, '/')?.used) ?? 0,
      maxdisk,
      ...(template ? { template } : {}),
      ...(guest?.displayName ? { 'display-name': guest.displayName } : {}),
      ...(tags === undefined ? {} : { tags }),
      ...(guest?.uid === undefined ? {} : { uid: guest.uid }),
      ...(lock === undefined ? {} : { lock }),
      ...(error === undefined ? {} : { error }),
      ...(warning === undefined ? {} : { warning }),
      ...haFreezeOf(row),
      ...(row?.service && { service: row.service }),
      ...(texts === undefined ? {} : { texts }),
      ...(running ? { pid: running.process.pid, ...sampler.guest(vmid).pressure } : {}),
      ...(running?.frozen?.() ? { frozen: 1 as const } : {}),
    };
  };
  table.on(lxcList, (_params, call) =>
    [...guests.all()]
      .filter((guest) => isLocalContainer(guest) && call.can(`/vms/${guest.vmid}`, ['VM.Audit']))
      .map(({ vmid }) => state(vmid)),
  );
  table.on(lxcStatusCurrent, ({ vmid }) => {
    assertContainerExists(vmid);
    containers.settled(vmid);
    return { ...state(vmid), ha: guestHaStatus(services, vmid) };
  });
  table.on(lxcDiskFree, ({ vmid, measure }) =>
    Promise.all(
      volumeSpaces(services, vmid).map(async (space) =>
        measure && space.used === undefined
          ? { ...space, ...(await unmountedSpace(services.storage, space.volume)) }
          : space,
      ),
    ),
  );
  table.on(
    lxcUnlock,
    async ({ vmid }, call) => {
      authorizeSkiplock(call, true);
      await unlockContainer(services, vmid, call.user);
      return null;
    },
    {
      plan({ vmid }, call) {
        authorizeSkiplock(call, true);
        assertContainerExists(vmid);
      },
    },
  );
  table.on(lxcIndex, ({ vmid }) => {
    assertContainerExists(vmid);
    return childrenOf(lxcIndex, 'subdir');
  });
  table.on(lxcStatusIndex, ({ vmid }) => {
    assertContainerExists(vmid);
    return childrenOf(lxcStatusIndex, 'subdir');
  });
  table.on(lxcInterfaces, async ({ vmid }) => {
    assertContainerExists(vmid);
    requireRunningContainer(services, vmid);
    return containerInterfaces(services.paths, vmid);
  });
}
