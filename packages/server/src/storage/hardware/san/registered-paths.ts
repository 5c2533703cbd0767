/** Tracks which of this node's paths are registered with their arrays. Only the daemon registers paths. */
import { readdirSync, rmSync } from 'node:fs';
import { basename } from 'node:path';
import { readTextIfPresent, writeFileAtomic } from '../../../host/files.ts';
import { commandLine } from '../../../host/process/procfs.ts';
import { nvmeRegisterOption } from './nvme-reservations.ts';
import type { Registrant } from './reservation-commands.ts';
import { onAnyPath, registeredPathsFile, usablePathsOf } from './reservations.ts';
import type { SanDevice } from './topology.ts';

/** An array does not notify a node that has lost its key, so the keys are counted at this interval. */
const recountMs = 5000;

interface LunState {
  readonly devices: Set<string>;
  /** Paths that the kernel considers usable, but that failed the last check. */
  failing: readonly string[];
  /** How often the array lists this node's key. Paths of earlier boots can be among them. */
  keyCount: number;
  countedAt: number;
}

export class RegisteredPaths {
  private readonly luns = new Map<string, LunState>();

  constructor(private readonly dataFolder: string) {
    rmSync(registeredPathsFile(dataFolder), { force: true });
  }

  /** Returns the usable paths of the LUN that are not registered. Starts no program while nothing changes. */
  async findUnregistered(lun: SanDevice, key: string): Promise<Registrant[]> {
    const state = this.luns.get(lun.wwid) ?? {
      devices: new Set(),
      failing: [],
      keyCount: 0,
      countedAt: -recountMs,
    };
    this.luns.set(lun.wwid, state);
    const paths = usablePathsOf(lun);
    // A path may return as a new session, which the array does not know.
    for (const { device, isUsable } of lun.paths) if (!isUsable) state.devices.delete(device);
    if (paths.length > 0 && performance.now() - state.countedAt >= recountMs) {
      const count = (await onAnyPath(lun, (path) => path.keys())).filter((other) => other === key).length;
      if (count < Math.max(state.keyCount, state.devices.size)) state.devices.clear();
      Object.assign(state, { keyCount: count, countedAt: performance.now() });
    }
    const missing: Registrant[] = [];
    const failures = new Map<string, unknown>();
    for (const path of paths.filter(({ device }) => !state.devices.has(device))) {
      try {
        if (await path.isRegistered(key)) state.devices.add(path.device);
        else missing.push(path);
      } catch (error) {
        // multipathd does not use such a path either, so it must not keep the others from being registered.
        failures.set(path.device, error);
      }
    }
    state.failing = [...failures.keys()];
    await this.publish();
    if (failures.size > 0 && failures.size === paths.length) throw [...failures.values()][0];
    return missing;
  }

  async withdraw(lun: SanDevice, key: string): Promise<void> {
    // The nodes that unregister first would be locked out by the others.
    await onAnyPath(lun, (path) => path.release(key));
    for (const path of usablePathsOf(lun)) await path.unregister(key);
    await this.forget(lun.wwid);
  }

  async forget(wwid: string): Promise<void> {
    if (this.luns.delete(wwid)) await this.publish();
  }

  private async publish(): Promise<void> {
    const file = registeredPathsFile(this.dataFolder);
    const lines = [...this.luns].flatMap(([wwid, { devices, failing }]) =>
      [...devices, ...(devices.size > 0 ? failing : [])].map((one) => `${wwid} ${one}\n`),
    );
    if ((readTextIfPresent(file) ?? '') !== lines.join('')) await writeFileAtomic(file, lines.join(''));
  }
}

const registerOptions: Readonly<Record<string, string>> = {
  sg_persist: '--register-ignore',
  nvme: nvmeRegisterOption,
};

/** Returns whether a registration is on its way, such as one that an earlier daemon has started. */
export const isRegistering = (): boolean =>
  readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name))
    .map((pid) => commandLine(Number(pid)))
    .some(([program = '', ...args]) => args.includes(registerOptions[basename(program)] ?? '\0'));
