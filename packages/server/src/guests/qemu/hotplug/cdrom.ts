/**
 * Inserts, changes and ejects the discs in a running VM's CD-ROM drives. This works on every bus and does not
 * require hotplug to be enabled.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { unusedName } from '../../../util/text/unused-name.ts';
import { type HotplugOutcome, staysPending } from '../../core/config/hotplug-result.ts';
import { imageNodes } from '../command-line/devices/block.ts';
import type { ConfiguredDrive } from '../command-line/drive-options.ts';
import type { ResolvedVolume } from '../command-line/host-input.ts';
import { resolveVolume } from '../lifecycle/start-host.ts';
import { keyOfDevice } from '../monitor/io-errors.ts';
import { ioUringSupport } from '../qemu-facts.ts';
import type { QmpClient } from '../qmp/client.ts';
import { driveNodeNames, releaseVolume } from './drive-nodes.ts';
import type { HotplugContext } from './live-guest.ts';

/** Time that a guest gets to open a locked tray after an eject request. */
const trayOpenTimeoutMs = 3_000;

/** An entry returned by `query-block`. */
interface BlockDevice {
  /** ID or QOM path of the drive's device. */
  readonly qdev?: string;
  readonly inserted?: { readonly 'node-name'?: string };
  readonly tray_open?: boolean;
  readonly locked: boolean;
}

/** A CD-ROM drive of a running VM. */
export interface LiveCdrom {
  readonly qmp: QmpClient;
  readonly key: string;
  readonly log: (line: AnyText) => void;
}

/**
 * Inserts the disc specified by `text`, or ejects the current disc. The new image is opened first, so a
 * failure to open it does not affect the guest. If a later step fails, the old disc is reinserted.
 */
export async function changeMedium(
  live: HotplugContext,
  drive: ConfiguredDrive,
  text: string,
): Promise<HotplugOutcome> {
  const { qmp } = live;
  const { key } = drive;
  if (!(await blockDevice(qmp, key)))
    return staysPending(msg`[qemu.noSuchCdrom] the running guest does not have this CD/DVD drive`);
  const volume = await resolveVolume(live.services, key, text);
  if (!volume && !drive.empty)
    throw new RyokanError(
      'parameter',
      msg`[qemu.noDisc] ${key}: '${drive.options.file}' cannot be inserted into a CD-ROM drive`,
    );
  const newNode = volume && (await openDisc(qmp, drive, volume));
  const cdrom = { qmp, key, log: (line: AnyText) => live.context.log(line) };
  let before: string | undefined;
  try {
    before = await exchangeDisc(cdrom, async () => newNode);
  } catch (error) {
    if (newNode !== undefined) await qmp.execute('blockdev-del', { 'node-name': newNode });
    throw error;
  }
  if (before !== undefined) await qmp.execute('blockdev-del', { 'node-name': before });
  if (newNode === undefined) await releaseVolume(qmp, key);
  return 'done';
}

/** Opens an image as a disc for the drive and returns its node name. */
export async function openDisc(
  qmp: QmpClient,
  drive: ConfiguredDrive,
  volume: ResolvedVolume,
): Promise<string> {
  const names = await freshDiscNames(qmp, drive.key);
  await qmp.execute(
    'blockdev-add',
    imageNodes(drive, volume, names, ioUringSupport(qmp.greeting.version.qemu)),
  );
  return names.format;
}

/**
 * Opens the tray, removes the old disc, inserts the node that `next` returns and closes the tray. `next`
 * receives the old disc's node, which is unused at that point. If `next` fails, the old disc is reinserted if
 * its node still exists.
 *
 * Returns the old disc's node. Rejects with 'state' if the VM has no such drive.
 */
export async function exchangeDisc(
  cdrom: LiveCdrom,
  next: (before: string | undefined) => Promise<string | undefined>,
): Promise<string | undefined> {
  const { qmp, key } = cdrom;
  const device = await blockDevice(qmp, key);
  if (!device)
    throw new RyokanError(
      'state',
      msg`[qemu.noCdromYet] the running VM has no CD-ROM drive '${key}' yet. Restart the VM to add it`,
    );
  const before = device.inserted?.['node-name'];
  await openTray(cdrom);
  try {
    if (before !== undefined) await qmp.execute('blockdev-remove-medium', { id: key });
    try {
      const newNode = await next(before);
      if (newNode !== undefined) await insert(qmp, key, newNode);
    } catch (error) {
      if (before !== undefined) await insert(qmp, key, before).catch(() => {});
      throw error;
    }
  } finally {
    await qmp.execute('blockdev-close-tray', { id: key });
  }
  return before;
}

/** Opens the tray again first, because booting firmware resets the drive, which closes the tray. */
async function insert(qmp: QmpClient, key: string, node: string): Promise<void> {
  await qmp.execute('blockdev-open-tray', { id: key, force: true });
  await qmp.execute('blockdev-insert-medium', { id: key, 'node-name': node });
}

async function blockDevice(qmp: QmpClient, key: string): Promise<BlockDevice | undefined> {
  const devices = await qmp.execute<BlockDevice[]>('query-block');
  return devices.find(({ qdev }) => keyOfDevice(qdev) === key);
}

/**
 * Opens the tray. A guest that is using the disc locks the tray, so this requests an eject first and forces
 * the tray open only if the guest does not comply.
 */
async function openTray({ qmp, key, log }: LiveCdrom): Promise<void> {
  const opened = qmp
    .waitForEvent('DEVICE_TRAY_MOVED', {
      timeout: trayOpenTimeoutMs,
      where: ({ data }) => data['tray-open'] === true && String(data.id).split('/').includes(key),
    })
    .catch(() => undefined);
  await qmp.execute('blockdev-open-tray', { id: key, force: false });
  if ((await blockDevice(qmp, key))?.tray_open) return;
  await opened;
  if ((await blockDevice(qmp, key))?.tray_open) return;
  log(msg`[qemu.trayForced] ${key}: the guest has locked the tray; it was forced open`);
  await qmp.execute('blockdev-open-tray', { id: key, force: true });
}

/** Returns unused node names for a new disc, trying `drive-ide2`, then `drive-ide2-2` and so on. */
async function freshDiscNames(qmp: QmpClient, key: string): Promise<{ format: string; file: string }> {
  const taken = new Set(await driveNodeNames(qmp, key));
  const suffix = unusedName(key, (name) => taken.has(`drive-${name}`) || taken.has(`file-${name}`));
  return { format: `drive-${suffix}`, file: `file-${suffix}` };
}
