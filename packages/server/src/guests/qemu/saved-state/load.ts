/** Loads a saved state into a QEMU that was started to wait for an incoming migration. */
import { rm } from 'node:fs/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { msg, Text } from '@ryokan/api/text.ts';
import type { ChangeContext, GuestServices } from '../../core/guest-services.ts';
import type { QemuHost } from '../command-line/host-input.ts';
import { nextEvent, type QmpClient } from '../qmp/client.ts';
import { qemuRunPaths } from '../run-paths.ts';
import { sendState } from './stream.ts';

/** A saved state that a start restores instead of booting. */
export interface StateToLoad {
  /** Volume that holds the saved state. */
  readonly volid: string;
  /** The VM's hardware at the time the state was saved. */
  readonly hardware: Partial<QemuHost>;
}

/** Returns the saved state that a config section refers to, either a snapshot's or a suspended VM's. */
export function savedStateOf(properties: Readonly<Record<string, string>>): StateToLoad | undefined {
  const { vmstate } = properties;
  return vmstate === undefined ? undefined : { volid: vmstate, hardware: savedHardware(properties) };
}

/** Returns the hardware that a config section recorded for its saved state. */
export function savedHardware(properties: Readonly<Record<string, string>>): Partial<QemuHost> {
  const { vmstate, runningmachine: machine, runningcpu: cpu, 'running-nets-host-mtu': mtus } = properties;
  const netDevices = (mtus ?? '').split(',').flatMap((text): [string, number][] => {
    const [key, mtu] = text.split('=');
    return key && mtu ? [[key, Number(mtu)]] : [];
  });
  return {
    ...(vmstate === undefined ? {} : { incoming: true }),
    ...(machine === undefined ? {} : { machine }),
    ...(cpu === undefined ? {} : { savedCpu: cpu }),
    ...(netDevices.length === 0 ? {} : { savedMtus: Object.fromEntries(netDevices) }),
  };
}

/**
 * Adds to an error how to boot without the saved state. The migration stream of Proxmox VE has a section `pbs-state`
 * that other builds of QEMU reject, and a state also needs the machine version that it was saved with.
 */
export function withStateAdvice(error: unknown, vmid: number, isSnapshot: boolean): unknown {
  const reason = textOf(error);
  const isIncompatible =
    reason instanceof Text && ['qemu.loadStateFailed', 'qemu.newerMachine'].includes(reason.id);
  if (!isIncompatible || !(error instanceof RyokanError)) return error;
  const commands = isSnapshot ? `qm start ${vmid}` : `qm unlock ${vmid} && qm start ${vmid}`;
  return new RyokanError(
    error.code,
    msg`[qemu.bootWithoutState] ${reason}. Memory that Proxmox VE or a newer QEMU has saved cannot be loaded here. To boot from the disks instead, as after a power loss, run '${commands}'`,
    { cause: error, context: { vmid } },
  );
}

/** Maximum interval between migration status queries. */
const pollIntervalMs = 250;

/** Loads the state. The VM is paused afterward, as it was when the state was saved. */
export async function loadState(
  services: GuestServices,
  vmid: number,
  qmp: QmpClient,
  state: StateToLoad,
  context: ChangeContext,
): Promise<void> {
  const socket = qemuRunPaths(services.paths, vmid).state;
  const path = await services.storage.path(state.volid);
  await qmp.execute('migrate-set-capabilities', { capabilities: [{ capability: 'events', state: true }] });
  await qmp.execute('migrate-incoming', { uri: `unix:${socket}` });
  const ended = new AbortController();
  const signal = AbortSignal.any([context.signal, ended.signal]);
  try {
    // If the volume cannot be opened, QEMU never gets a connection and would wait forever.
    await Promise.all([sendState(services, path, socket, signal), waitForStateLoaded(qmp, signal)]);
  } catch (cause) {
    throw new RyokanError(
      'failed',
      msg`[qemu.loadStateFailed] the VM state '${state.volid}' could not be loaded: ${textOf(cause)}`,
      { cause, context: { vmid } },
    );
  } finally {
    ended.abort();
    // QEMU unlinks only its private name of the socket.
    await rm(socket, { force: true });
  }
  context.log(msg`[qemu.memoryLoaded] loaded memory from '${state.volid}'`);
}

/**
 * Waits for the incoming migration to complete. If the state is incompatible, QEMU exits and the query fails
 * with a closed connection.
 */
async function waitForStateLoaded(qmp: QmpClient, signal: AbortSignal): Promise<void> {
  for (;;) {
    signal.throwIfAborted();
    const changed = nextEvent(qmp, 'MIGRATION', pollIntervalMs, signal);
    const { status, 'error-desc': error } = await qmp.execute<{ status?: string; 'error-desc'?: string }>(
      'query-migrate',
    );
    if (status === 'completed' || status === 'failed') changed.cancel();
    if (status === 'completed') return;
    if (status === 'failed')
      throw new RyokanError('failed', error ?? msg`[qemu.noReason] QEMU reported no reason`);
    await changed.happened;
  }
}
