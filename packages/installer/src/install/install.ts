/** Carries out a plan. This folder has all code of the installer that writes to disks. */
import { messageOf } from '@ryokan/api/errors.ts';
import { run } from '@ryokan/server/host/process/exec.ts';
import type { Disk } from '../inventory/inventory.ts';
import { probeInventory } from '../inventory/probe.ts';
import type { Plan, Secrets } from '../plan/plan.ts';
import type { Translated } from '../problem.ts';
import { addFirmwareEntries, configureGrub, installBootLoaders } from './boot.ts';
import {
  configureSystem,
  createIdentity,
  type Identity,
  prepareFirstBoot,
  writeInTarget,
} from './configure.ts';
import { assertDisksUnchanged, assertGroupNameFree, markInstalled, partitionDisks } from './disks.ts';
import { createFileSystems, mountFileSystems, mountKernelFileSystems } from './file-systems.ts';
import { InstallError, type Machine, type Run } from './machine.ts';
import { assertMediumIntact } from './medium.ts';
import { installPackages, requirePoolFiles } from './packages.ts';
import { createZfsPool } from './zfs.ts';

export interface Progress {
  readonly text: Translated;
  /** Completed fraction of the whole installation, from 0 to 1. */
  readonly fraction: number;
}

export interface InstallOptions {
  /** Receives each command and its output, but no secrets. */
  readonly log?: (line: string) => void;
  /** Receives all disks just before the first write, and throws to prevent it. */
  readonly checkDisks?: (disks: Disk[]) => void;
  readonly machine?: Machine;
}

const liveMachine: Machine = {
  run,
  probe: () => probeInventory(),
  target: '/target',
  medium: '/run/live/medium',
  image: '/run/live/medium/live/filesystem.squashfs',
  pool: '/run/live/medium/pool',
};

const step = (fraction: number, en: string, ja: string): Progress => ({ fraction, text: { en, ja } });

const steps = {
  check: step(0, 'Checking the medium and the disks', 'メディアとディスクの確認'),
  partition: step(0.02, 'Creating partitions', 'パーティションの作成'),
  format: step(0.05, 'Creating file systems', 'ファイルシステムの作成'),
  unpack: step(0.1, 'Copying the system', 'システムのコピー'),
  configure: step(0.7, 'Configuring the system', 'システムの設定'),
  packages: step(0.75, 'Installing packages', 'パッケージのインストール'),
  packagesWithZfs: step(0.75, 'Building ZFS, which takes several minutes', 'ZFS のビルド (数分かかります)'),
  boot: step(0.87, 'Installing the boot loader', 'ブートローダのインストール'),
  zfs: step(0.94, 'Creating the ZFS pool', 'ZFS プールの作成'),
  finish: step(0.96, 'Finishing', '終了処理'),
  done: step(1, 'The installation is complete', 'インストールが完了しました'),
};

/** Rejects with an `InstallError`. The disks are then unmounted, so that the installation can be repeated. */
export async function install(
  plan: Plan,
  secrets: Secrets,
  onProgress: (progress: Progress) => void,
  { log, checkDisks, machine = liveMachine }: InstallOptions = {},
): Promise<Identity> {
  const installation = new Installation(machine, onProgress, log);
  try {
    return await installation.carryOut(plan, secrets, checkDisks);
  } catch (error) {
    throw await installation.abort(error);
  }
}

class Installation {
  private readonly machine: Machine;
  private readonly lines: string[] = [];
  private readonly startedAt = performance.now();
  private current = steps.check;
  private isMounted = false;

  constructor(
    machine: Machine,
    private readonly onProgress: (progress: Progress) => void,
    private readonly onLog: InstallOptions['log'],
  ) {
    const loggedRun: Run = (program, args, options) => {
      this.log(`$ ${[program, ...args].join(' ')}`);
      return machine.run(program, args, { onLine: (line) => this.log(line), ...options });
    };
    this.machine = { ...machine, run: loggedRun };
  }

  async carryOut(plan: Plan, secrets: Secrets, checkDisks: InstallOptions['checkDisks']): Promise<Identity> {
    const { machine } = this;
    this.begin(steps.check);
    await assertMediumIntact(machine);
    const packageFiles = await requirePoolFiles(machine, plan.packages);
    const { disks } = await machine.probe();
    assertDisksUnchanged(disks, plan.disks);
    checkDisks?.(disks);
    assertGroupNameFree(disks, plan);

    this.begin(steps.partition);
    await partitionDisks(machine, plan.disks);
    this.begin(steps.format);
    const fileSystems = await createFileSystems(machine, plan);
    await mountFileSystems(machine, fileSystems.slice(0, 1));
    this.isMounted = true;
    await this.unpack();

    this.begin(steps.configure);
    await mountFileSystems(machine, fileSystems.slice(1));
    await mountKernelFileSystems(machine);
    await configureSystem(machine, plan, secrets, fileSystems);
    const identity = await createIdentity(machine, plan);
    await configureGrub(machine, plan);
    this.begin(plan.zfsPool ? steps.packagesWithZfs : steps.packages);
    await installPackages(machine, packageFiles);
    this.begin(steps.boot);
    await installBootLoaders(machine, plan, fileSystems);
    if (plan.zfsPool) this.begin(steps.zfs);
    const zfsPoolGuid = plan.zfsPool && (await createZfsPool(machine, plan.zfsPool));

    this.begin(steps.finish);
    await prepareFirstBoot(machine, plan, secrets, zfsPoolGuid);
    await writeInTarget(machine, '/var/log/ryokan-installer.log', `${this.lines.join('\n')}\n`, 0o600);
    await this.unmount();
    await markInstalled(machine, plan.disks);
    if (plan.boot.mode === 'uefi')
      await addFirmwareEntries(machine, plan).catch((error: unknown) =>
        this.log(`warning: ${messageOf(error)}`),
      );
    this.begin(steps.done);
    return identity;
  }

  /** Cleans up and returns the error to report. */
  async abort(error: unknown): Promise<InstallError> {
    const reason = messageOf(error);
    this.log(`error: ${reason}`);
    if (this.isMounted)
      await this.unmount().catch((other: unknown) => this.log(`error: ${messageOf(other)}`));
    if (error instanceof InstallError) return error;
    const { en, ja } = this.current.text;
    return new InstallError(
      { en: `the step "${en}" failed: ${reason}`, ja: `「${ja}」に失敗しました: ${reason}` },
      error,
    );
  }

  private async unpack(): Promise<void> {
    const { run, target, image } = this.machine;
    const { text, fraction: start } = steps.unpack;
    this.begin(steps.unpack);
    await run('unsquashfs', ['-force', '-percentage', '-dest', target, image], {
      onLine: (line) => {
        if (!/^\d+$/.test(line)) return this.log(line);
        this.onProgress({
          text,
          fraction: start + ((steps.configure.fraction - start) * Number(line)) / 100,
        });
      },
    });
  }

  private async unmount(): Promise<void> {
    const { run, target } = this.machine;
    // Unlike umount, sync reports write errors.
    try {
      await run('sync', ['--file-system', target]);
    } finally {
      await run('umount', ['--recursive', target]);
      this.isMounted = false;
    }
  }

  private begin(progress: Progress): void {
    this.current = progress;
    this.log(`== ${progress.text.en} (${Math.round((performance.now() - this.startedAt) / 1000)} s)`);
    this.onProgress(progress);
  }

  private log(line: string): void {
    this.lines.push(line);
    this.onLog?.(line);
  }
}
