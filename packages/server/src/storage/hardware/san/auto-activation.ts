/**
 * Keeps udev from activating the volume groups and md arrays of other hosts. Connecting to an array exposes all LUNs
 * that are mapped to the node, and activating a thin pool or an md array writes to it.
 *
 * The rules cover every disk that may be shared, because a LUN's identity is unknown until udev has processed it. They
 * exempt whatever has been active on this node. They are stored in /run, so they cannot keep the node from booting.
 */
import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { every } from '../../../host/every.ts';
import {
  makePublicFolders,
  readDirOrEmpty,
  readTextIfPresent,
  writeFileAtomic,
} from '../../../host/files.ts';
import type { Logger } from '../../../host/log.ts';
import { isLabNode, type NodeSettings } from '../../../host/node-settings.ts';
import { run } from '../../../host/process/exec.ts';
import { installGuestDiskRules } from '../../tools/guest-disk-rules.ts';
import { waitForUdev } from '../../tools/udev.ts';
import {
  attribute,
  blockFolder,
  displayNameOf,
  groupOfMapping,
  holdersOf,
  readSanDevices,
  resolved,
  stackOn,
  udevProperty,
} from './topology.ts';

/** Has an empty file `vg-NAME` or `md-UUID` for each exemption. udev tests for it, so a new one needs no reload. */
const allowFolder = '/var/lib/ryokan-autoactivate';
/** Holds the rules that udev has loaded. */
const loadedFile = '/run/udev/ryokan-san-loaded';
/** Unlike ID_FS_UUID, this property contains no slash and survives the path events of a multipath device. */
const uuidProperty = 'ID_FS_UUID_ENC';

/** Parts of sysfs paths. They also match local SAS and dual-port NVMe drives, which udev cannot tell from a LUN. */
const sharedBuses = ['/session', '/rport-', '/end_device-', '/nvme-subsystem/', '/nvme-fabrics/'];
const sharedDisks = [
  `DEVPATH=="${sharedBuses.map((bus) => `*${bus}*`).join('|')}"`,
  'ENV{DM_UUID}=="mpath-*|part*-mpath-*"',
];

function mayBeShared(folder: string): boolean {
  const path = resolved(folder);
  return sharedBuses.some((bus) => path.includes(bus)) || attribute(folder, 'dm/uuid').startsWith('mpath-');
}

const onSharedDisks = (...keys: string[]): string =>
  sharedDisks.map((match) => `${['SUBSYSTEM=="block"', match, ...keys].join(', ')}\n`).join('');

const ruleFiles = {
  // 64-md-raid-assembly.rules skips a device that is not ready.
  '/run/udev/rules.d/63-ryokan-san.rules': onSharedDisks(
    'ENV{ID_FS_TYPE}=="*_raid_member"',
    `TEST!="${allowFolder}/md-$env{${uuidProperty}}"`,
    'ENV{SYSTEMD_READY}="0"',
  ),
  // 69-lvm.rules finds the name of the group and queues its activation. Assigning to RUN replaces that command.
  '/run/udev/rules.d/69-ryokan-san.rules': onSharedDisks(
    'ENV{LVM_VG_NAME_COMPLETE}=="?*"',
    `TEST!="${allowFolder}/vg-$env{LVM_VG_NAME_COMPLETE}"`,
    'RUN="/usr/bin/logger --socket-errors=off --tag ryokan Not activating volume group $env{LVM_VG_NAME_COMPLETE}, which other hosts may use"',
  ),
};

async function writePublicFile(path: string, text: string): Promise<void> {
  await makePublicFolders(dirname(path));
  await writeFileAtomic(path, text);
}

/** Call this before anything that can make a LUN or its multipath device appear. It lasts until the next boot. */
export async function restrictAutoActivation(root = '/'): Promise<void> {
  const rules = Object.values(ruleFiles).join('');
  if (!existsSync(join(root, 'run/udev/control')) || readTextIfPresent(join(root, loadedFile)) === rules)
    return;
  await waitForUdev();
  // A full system disk must not keep the node from its SAN. The daemon repeats this step and logs the error.
  await allowOwnVolumes(root).catch(() => {});
  for (const [path, text] of Object.entries(ruleFiles)) await writePublicFile(join(root, path), text);
  // If udev is too busy to respond, it notices the files by itself before the request times out.
  await run('udevadm', ['control', '--reload']).catch(() => {});
  await writePublicFile(join(root, loadedFile), rules);
}

/**
 * Covers the disks of guests and the LUNs that need no login, and exempts what the administrator activates. The last round
 * is at the daemon's stop, which may precede a reboot.
 */
export function watchAutoActivation(
  { settings, log }: { readonly settings: NodeSettings; readonly log: Logger },
  root = '/',
): () => Promise<void> {
  const round = async () => {
    if (isLabNode(settings)) return;
    await installGuestDiskRules(root);
    const hasFibreChannel = readDirOrEmpty(join(root, 'sys/class/fc_host')).length > 0;
    if (hasFibreChannel || readSanDevices(root).length > 0) await restrictAutoActivation(root);
    if (existsSync(join(root, loadedFile))) await allowOwnVolumes(root);
  };
  const timer = every('the activation rules for LUNs', 30_000, round, {
    immediately: true,
    log,
    level: 'warn',
  });
  return () => timer.stop().then(round);
}

async function allowOwnVolumes(root: string): Promise<void> {
  const pathOf = (name: string) => join(root, allowFolder, name);
  const allow = async (names: Iterable<string>) => {
    for (const name of names) if (!existsSync(pathOf(name))) await writePublicFile(pathOf(name), '');
  };
  await allow(activeVolumes(root));
  // The configuration counts only once, because installing mdadm adds every visible array to mdadm.conf.
  if (!existsSync(pathOf('.initialized'))) await allow([...configuredVolumes(root), '.initialized']);
}

function* activeVolumes(root: string): Iterable<string> {
  const disks = readDirOrEmpty(blockFolder('', root)).filter((disk) => mayBeShared(blockFolder(disk, root)));
  for (const device of new Set(disks.flatMap((disk) => stackOn(disk, root)))) {
    const name = displayNameOf(device, root);
    // A storage activates the disks of its guests one by one, because all nodes may share their group.
    if (/[-_](?:vm|base)--\d+--/.test(name)) continue;
    if (attribute(blockFolder(device, root), 'dm/uuid').startsWith('LVM-'))
      yield `vg-${groupOfMapping(name)}`;
    // The members of an Intel firmware array have no UUID.
    if (holdersOf(device, root).some((holder) => holder.startsWith('md')))
      yield `md-${udevProperty(device, uuidProperty, root) ?? ''}`;
  }
}

/** Finds the volumes of a node that was upgraded while it was not connected to its LUNs. */
function* configuredVolumes(root: string): Iterable<string> {
  const read = (path: string) => readTextIfPresent(join(root, path)) ?? '';
  const mounts = /^[ \t]*\/dev\/(?!disk\/|md\/)([\w.+-]+)\/([\w.+-]+)\s/gm;
  // An existing device is either local or found by `activeVolumes`.
  for (const [, folder = '', name = ''] of read('etc/fstab').matchAll(mounts))
    if (!existsSync(join(root, 'dev', folder, name)))
      yield `vg-${folder === 'mapper' ? groupOfMapping(name) : folder}`;
  const arrays = /^[^#\n]*\bUUID=(\w{8}):(\w{4})(\w{4}):(\w{4})(\w{4}):(\w{8})/gim;
  for (const [, ...parts] of read('etc/mdadm/mdadm.conf').matchAll(arrays))
    yield `md-${parts.slice(0, 5).join('-')}${parts[5]}`.toLowerCase();
}
