/** VM queries and synchronous updates. See qemu-tasks.ts for long-running operations. */

import { existsSync } from 'node:fs';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  qemuCommandLine,
  qemuConfigGet,
  qemuConfigSet,
  qemuIndex,
  qemuList,
  qemuMonitor,
  qemuPending,
  qemuScreen,
  qemuSendkey,
  qemuStatusCurrent,
  qemuStatusIndex,
  qemuUnlink,
} from '@ryokan/api/methods/qemu/qemu.ts';
import { qemuSnapshotConfig } from '@ryokan/api/methods/qemu/qemu-snapshots.ts';
import { splitList } from '@ryokan/api/schema/formats.ts';
import { qemuUnusedKeys, qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { haFreezeOf } from '@ryokan/api/schema/resource.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { pendingRows, withPending } from '../../../guests/core/config/config-change.ts';
import type { ConfigChange, GuestConfigFile } from '../../../guests/core/config/config-file.ts';
import { configResponse, pendingResponse } from '../../../guests/core/config/config-response.ts';
import type { HotplugProblems } from '../../../guests/core/config/hotplug-result.ts';
import { readPendingReasons } from '../../../guests/core/config/pending-reasons.ts';
import { readGuest, salvageGuest } from '../../../guests/core/guest-store.ts';
import { authorizeAllocateSpace, authorizeSkiplock } from '../../../guests/core/permissions.ts';
import { sectionOf } from '../../../guests/core/snapshots/section.ts';
import type { GuestSummary } from '../../../guests/core/summary.ts';
import { loadLocalGuest } from '../../../guests/guest.ts';
import { describeInvalidVmValues, readQemuConfig } from '../../../guests/qemu/config.ts';
import { parseVmConfigChange } from '../../../guests/qemu/config-change.ts';
import { startCommand } from '../../../guests/qemu/lifecycle/planned-start.ts';
import { requireRunningVm } from '../../../guests/qemu/lifecycle/power.ts';
import { driveStatistics } from '../../../guests/qemu/monitor/drive-statistics.ts';
import { screenPreview } from '../../../guests/qemu/monitor/screen-preview.ts';
import { authorizeVmConfigChange } from '../../../guests/qemu/permissions.ts';
import type { QmpClient } from '../../../guests/qemu/qmp/client.ts';
import { QmpError } from '../../../guests/qemu/qmp/client.ts';
import { assertSpaceForNewDisks } from '../../../guests/qemu/resize.ts';
import { qemuRunPaths } from '../../../guests/qemu/run-paths.ts';
import { planUpdate, updateVm } from '../../../guests/qemu/update.ts';
import { guestHaStatus } from '../../../ha/cluster-state.ts';
import { Coalescer } from '../../../util/coalesce.ts';
import { childrenOf } from '../../directory.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { assertHotplugged, withUndo } from '../../inline-change.ts';
import { shownConfig } from '../../policy/guest-secrets.ts';
import { balloonState } from './balloon-state.ts';
import type { QemuDaemonServices } from './services.ts';

export function qemuHandlers(table: HandlerTable, services: QemuDaemonServices): void {
  configHandlers(table, services);
  statusHandlers(table, services);
}

function configHandlers(table: HandlerTable, services: QemuDaemonServices): void {
  const { store, settings } = services;
  const read = (vmid: number) => readGuest(store, 'qemu', settings.node, vmid);
  const readFor = (call: Call, vmid: number) => {
    const { file, digest } = read(vmid);
    return { file: shownConfig(call, vmid, file), digest };
  };
  table.on(qemuConfigGet, ({ vmid, current, snapshot }, call) => {
    const { file, digest } = readFor(call, vmid);
    if (snapshot !== undefined) {
      const saved = file.snapshots[snapshot];
      if (!saved)
        throw new RyokanError('not-found', msg`[snapshot.missing] snapshot '${snapshot}' does not exist`);
      return { ...configResponse('qemu', saved), digest };
    }
    const values = current ? file.properties : withPending(file.properties, file.pending);
    return { ...configResponse('qemu', values), digest };
  });
  table.on(qemuSnapshotConfig, ({ vmid, snapname }, call) =>
    configResponse('qemu', sectionOf(readFor(call, vmid).file, snapname)),
  );
  table.on(qemuPending, ({ vmid }, call) => {
    const guest = read(vmid);
    const reasons = readPendingReasons(qemuRunPaths(services.paths, vmid).waiting, guest.file);
    return pendingResponse(
      'qemu',
      pendingRows({ ...guest, file: shownConfig(call, vmid, guest.file) }, reasons),
    );
  });
  const check = async (params: ParamsOfSet, wanted: ConfigChange, call: Call) => {
    read(params.vmid);
    authorizeVmConfigChange(services, call, params.vmid, wanted);
    authorizeAllocateSpace(call, params['import-working-storage']);
    authorizeSkiplock(call, params.skiplock);
    await assertSpaceForNewDisks(services, wanted.set);
  };
  const change = async (params: ParamsOfSet, wanted: ConfigChange, call: Call) => {
    await check(params, wanted, call);
    const { digest, skiplock } = params;
    let problems: HotplugProblems = {};
    const reply = await withUndo(services, call, async (context) => {
      const options = { change: wanted, digest, skiplock, author: call.user };
      problems = await updateVm(services, params.vmid, options, {
        ...context,
        bypassesTrash: params.permanent,
      });
    });
    assertHotplugged(problems);
    return reply;
  };
  const plan = async (params: ParamsOfSet, wanted: ConfigChange, call: Call) => {
    await check(params, wanted, call);
    const { vmid, digest, skiplock } = params;
    await planUpdate(
      services,
      vmid,
      { change: wanted, digest, skiplock, author: call.user },
      params.permanent,
    );
  };
  table.on(qemuConfigSet, (params, call) => change(params, parseVmConfigChange(params), call), {
    plan: (params, call) => plan(params, parseVmConfigChange(params), call),
  });
  const unlinking = ({ vmid, idlist, force }: ParamsOf<typeof qemuUnlink>) => {
    const keys = splitList(idlist);
    assertDisks(read(vmid).file, keys);
    return { set: {}, delete: keys, revert: [], force: force === true };
  };
  table.on(qemuUnlink, (params, call) => change(params, unlinking(params), call), {
    plan: (params, call) => plan(params, unlinking(params), call),
  });
}

const diskKeys: readonly string[] = [...qemuVolumeKeys, ...qemuUnusedKeys];

function assertDisks({ properties, pending }: GuestConfigFile, keys: readonly string[]): void {
  const disks = diskKeys.filter(
    (key) => properties[key] !== undefined || pending.properties[key] !== undefined,
  );
  const wrong = keys.length === 0 ? '' : keys.find((key) => !disks.includes(key));
  if (wrong === undefined) return;
  throw new ParameterError({
    idlist: msg`[qemu.notADisk] '${wrong}' is not a disk of this VM. Its disks are: ${disks.join(', ') || '-'}`,
  });
}

interface ParamsOfSet {
  readonly permanent?: boolean | undefined;
  readonly vmid: number;
  readonly digest?: string | undefined;
  readonly skiplock?: boolean | undefined;
  readonly 'import-working-storage'?: string | undefined;
}

/** A busy QEMU costs the status its drive counters, and must not delay it for long. */
const statusTimeoutMs = 500;

function statusHandlers(table: HandlerTable, services: QemuDaemonServices): void {
  const { balancer, guests, monitor, resources, settings, store } = services;
  // The guest index includes the guests of all nodes.
  const isLocalVm = (guest: GuestSummary | undefined) =>
    guest?.type === 'qemu' && guest.node === settings.node;
  const assertVmExists = (vmid: number) => {
    if (!isLocalVm(guests.get(vmid))) readGuest(store, 'qemu', settings.node, vmid);
  };
  const state = (vmid: number) => {
    const row = resources.get(`qemu/${vmid}`);
    const guest = guests.get(vmid);
    const running = monitor.get(vmid);
    const {
      name,
      template,
      mem,
      maxmem,
      memhost,
      disk,
      maxdisk,
      netin,
      netout,
      diskread,
      diskwrite,
      cpu,
      uptime,
      tags,
      lock,
      error,
      warning,
      texts,
    } = row ?? {};
    return {
      vmid,
      name,
      status: running ? ('running' as const) : ('stopped' as const),
      qmpstatus: running ? (running.watch?.qmpstatus ?? 'running') : 'stopped',
      cpus: guest?.cpus ?? 1,
      cpu,
      mem,
      maxmem,
      memhost,
      ...balloonState(guest, balancer.figures(vmid)),
      disk,
      maxdisk,
      netin,
      netout,
      diskread,
      diskwrite,
      uptime,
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
      ...(guest?.serial ? { serial: 1 as const } : {}),
      ...(running ? { pid: running.process.pid, ...services.sampler.guest(vmid).pressure } : {}),
      ...(running?.watch
        ? { 'running-qemu': running.watch.qemuVersion, 'running-machine': running.watch.machine }
        : {}),
    };
  };
  /**
   * Validates the config values of a single VM. Listings report only unparsable configs, because validating
   * every value of every VM would be too slow.
   */
  const configErrors = (vmid: number) => {
    const { file, problems } = salvageGuest(store, 'qemu', settings.node, vmid);
    const error =
      problems.length > 0 ? undefined : describeInvalidVmValues(readQemuConfig(file.properties), vmid);
    return withTexts({ error });
  };
  const countersOf = async (vmid: number) => {
    const running = monitor.get(vmid);
    if (!running) return {};
    const { nics } = services.sampler.guest(vmid);
    const blockstat = await driveStatistics(running, statusTimeoutMs);
    return { ...(nics ? { nics } : {}), ...(Object.keys(blockstat).length > 0 ? { blockstat } : {}) };
  };
  table.on(qemuList, async ({ full }, call) => {
    const rows = [...guests.all()]
      .filter((guest) => isLocalVm(guest) && call.can(`/vms/${guest.vmid}`, ['VM.Audit']))
      .map(({ vmid }) => {
        resources.updateGuest(vmid);
        return state(vmid);
      });
    return full ? Promise.all(rows.map(async (row) => ({ ...row, ...(await countersOf(row.vmid)) }))) : rows;
  });
  table.on(qemuStatusCurrent, async ({ vmid }) => {
    assertVmExists(vmid);
    await monitor.settled(vmid);
    const counters = await countersOf(vmid);
    resources.updateGuest(vmid);
    const [now, wrong] = [state(vmid), configErrors(vmid)];
    const texts = { ...now.texts, ...wrong.texts };
    return {
      ...now,
      ...wrong,
      ...counters,
      ...(Object.keys(texts).length > 0 ? { texts } : {}),
      ha: guestHaStatus(services, vmid),
      ...(guests.get(vmid)?.agent ? { agent: 1 as const } : {}),
      ...(monitor.get(vmid) && existsSync(qemuRunPaths(services.paths, vmid).spice)
        ? { spice: 1 as const }
        : {}),
    };
  });
  table.on(qemuIndex, ({ vmid }) => {
    assertVmExists(vmid);
    return childrenOf(qemuIndex, 'subdir');
  });
  table.on(qemuStatusIndex, ({ vmid }) => {
    assertVmExists(vmid);
    return childrenOf(qemuStatusIndex, 'subdir');
  });
  monitorHandlers(table, services);
}

function monitorHandlers(table: HandlerTable, services: QemuDaemonServices): void {
  const runMonitorCommand = async (vmid: number, line: string) =>
    humanCommand(await services.monitor.connection(vmid), line);
  const previews = new Coalescer<Buffer | undefined>();
  table.on(qemuScreen, async ({ vmid }) => {
    const vm = loadLocalGuest(services, 'qemu', vmid);
    try {
      const png = await previews.run(String(vmid), async () =>
        screenPreview(services.paths, vmid, await services.monitor.connection(vmid)),
      );
      return png ? { screenshot: png.toString('base64') } : {};
    } catch (error) {
      // QEMU refuses the command if the VM has no display.
      if (error instanceof QmpError || !vm.isRunning()) return {};
      throw error;
    }
  });
  const checkSendkey = ({ vmid, key, skiplock }: ParamsOf<typeof qemuSendkey>, call: Call): string => {
    authorizeSkiplock(call, skiplock);
    requireRunningVm(services, vmid);
    return keyName(key);
  };
  table.on(
    qemuSendkey,
    async (params, call) => {
      await runMonitorCommand(params.vmid, `sendkey ${checkSendkey(params, call)}`);
      return null;
    },
    { plan: (params, call) => void checkSendkey(params, call) },
  );
  const authorizeMonitorCommand = ({ vmid, command }: ParamsOf<typeof qemuMonitor>, call: Call) => {
    const harmless = /^(info( |$)|help( |$)|\?)/.test(command);
    if (!harmless) call.authorize(`/vms/${vmid}`, ['Sys.Modify']);
    requireRunningVm(services, vmid);
  };
  table.on(
    qemuMonitor,
    (params, call) => {
      authorizeMonitorCommand(params, call);
      return runMonitorCommand(params.vmid, params.command);
    },
    { plan: authorizeMonitorCommand },
  );
  table.on(qemuCommandLine, ({ vmid, snapshot }) => startCommand(services, vmid, snapshot));
}

async function humanCommand(qmp: QmpClient, line: string): Promise<string> {
  return String(await qmp.execute('human-monitor-command', { 'command-line': line }));
}

/** Validates a key combination strictly, because it is inserted into a QEMU monitor command. */
function keyName(text: string): string {
  if (/^[a-zA-Z0-9_]+(-[a-zA-Z0-9_]+)*$/.test(text)) return text;
  throw new RyokanError(
    'parameter',
    msg`[qemu.invalidKeys] '${text}' is not a key combination. Example: ctrl-alt-delete`,
  );
}
