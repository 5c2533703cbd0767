/** Runs optional storage, disk and network tools. If a tool is missing, the error names its Debian package. */
import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg, type Text } from '@ryokan/api/text.ts';
import { ExecError, type RunOptions, type RunResult, run } from './exec.ts';

const packages = {
  lvm2: [
    ...(['lvs', 'vgs', 'pvs', 'vgcreate', 'vgremove', 'pvcreate', 'pvremove', 'pvresize'] as const),
    ...(['lvcreate', 'lvchange', 'lvconvert', 'lvextend', 'lvremove', 'lvrename', 'lvmconfig'] as const),
  ],
  dmsetup: ['dmsetup'],
  'zfsutils-linux': ['zfs', 'zpool'],
  'ceph-volume': ['ceph-volume'],
  'ceph-common': ['ceph', 'ceph-authtool', 'ceph-conf', 'rbd', 'rados', 'mount.ceph'],
  'ceph-base': ['crushtool', 'monmaptool'],
  'ceph-osd': ['ceph-osd'],
  'ceph-fuse': ['ceph-fuse'],
  'nfs-common': ['mount.nfs', 'showmount'],
  'cifs-utils': ['mount.cifs'],
  smbclient: ['smbclient'],
  'open-iscsi': ['iscsiadm'],
  'multipath-tools': ['multipath', 'multipathd'],
  'sg3-utils': ['sg_persist'],
  'nvme-cli': ['nvme'],
  'libiscsi-bin': ['iscsi-ls'],
  smartmontools: ['smartctl'],
  gdisk: ['sgdisk'],
  mdadm: ['mdadm'],
  'wireguard-tools': ['wg'],
} as const;

export type Tool = (typeof packages)[keyof typeof packages][number];

/** Like `run`, but rejects with 'state' if the program is not installed. */
export async function runTool(
  tool: Tool,
  args: readonly string[],
  options: RunOptions = {},
): Promise<RunResult> {
  try {
    return await run(tool, args, options);
  } catch (error) {
    if (!(error instanceof ExecError) || error.code !== -1 || !error.message.includes('ENOENT')) throw error;
    throw new RyokanError('state', notInstalledText(tool), { cause: error });
  }
}

function notInstalledText(tool: Tool): Text {
  const [name = tool] =
    Object.entries(packages).find(([, tools]) => tools.some((candidate) => candidate === tool)) ?? [];
  return msg`[storage.toolMissing] the command '${tool}' is not installed on this node. Install the package '${name}'`;
}

/** Returns undefined if the tool is installed. */
export const missingToolText = (tool: Tool): Text | undefined =>
  hasProgram(tool) ? undefined : notInstalledText(tool);

export function hasProgram(name: string): boolean {
  return (process.env.PATH ?? '').split(delimiter).some((folder) => {
    try {
      accessSync(join(folder, name), constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}
