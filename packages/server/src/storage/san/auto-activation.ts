/**
 * Keeps udev from activating the volume groups and md arrays on the LUNs of a target. They may belong to another host,
 * and activating a thin pool or an array writes to it.
 */
import { existsSync } from 'node:fs';
import { mkdir, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { run } from '../../host/process/exec.ts';

/** Runs after the rules that identify a disk, and before those of md (64) and LVM (69). */
const rulesFile = '/run/udev/rules.d/63-ryokan-san-probe.rules';

function rulesFor(target: string): string {
  const pattern = target.replace(/[^\w.:-]/gu, '*');
  const matches = [`ENV{ID_PATH}=="*-iscsi-${pattern}-lun-*"`, `ATTRS{subsysnqn}=="${pattern}"`];
  const effects = [
    'ENV{ID_FS_TYPE}=="LVM2_member", ENV{DM_UDEV_DISABLE_OTHER_RULES_FLAG}="1"',
    'ENV{ID_FS_TYPE}=="*_raid_member", ENV{SYSTEMD_READY}="0"',
  ];
  return matches
    .flatMap((match) => effects.map((effect) => `SUBSYSTEM=="block", ${match}, ${effect}\n`))
    .join('');
}

/** udev also notices changed rules by itself, a few seconds later. */
const reloadRules = () => run('udevadm', ['control', '--reload']).catch(() => {});

/** `target` is an iSCSI target or NVMe subsystem. Calls must not overlap. */
export async function withoutAutoActivation<T>(target: string, work: () => Promise<T>): Promise<T> {
  if (!existsSync('/run/udev/control')) return work();
  await mkdir(dirname(rulesFile), { recursive: true });
  await writeFile(rulesFile, rulesFor(target));
  try {
    await reloadRules();
    return await work();
  } finally {
    await rm(rulesFile, { force: true });
    await reloadRules();
  }
}
