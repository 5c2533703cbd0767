/** Handlers for repairing a damaged guest config. */

import { digestMismatch, RyokanError } from '@ryokan/api/errors.ts';
import { lxcDocument, qemuDocument } from '@ryokan/api/methods/guests/guest-repair.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import type { ConfigChange } from '../../../guests/core/config/config-file.ts';
import {
  type ConfigProperties,
  type GuestConfigFile,
  salvageConfigFile,
} from '../../../guests/core/config/config-file.ts';
import type { GuestDriver } from '../../../guests/core/driver.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import { salvageGuest, writeGuest } from '../../../guests/core/guest-store.ts';
import { guestDrivers } from '../../../guests/drivers.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { shownConfigText, withStoredLines } from '../../policy/guest-secrets.ts';

const methods = { qemu: qemuDocument, lxc: lxcDocument } as const;
export function repairHandlers(table: HandlerTable, services: DaemonServices): void {
  for (const driver of Object.values(guestDrivers)) handlersOf(table, services, driver);
}

function handlersOf(table: HandlerTable, services: DaemonServices, driver: GuestDriver): void {
  const { type } = driver;
  const { store, settings } = services;
  const salvage = (vmid: number) => salvageGuest(store, type, settings.node, vmid);
  table.on(methods[type].read, ({ vmid }, call) => {
    const { text, digest, problems } = salvage(vmid);
    return {
      text: shownConfigText(call, vmid, text),
      digest,
      problems: problems.map(({ line, problem }) => ({ line, ...withTexts({ problem }) })),
    };
  });
  table.on(methods[type].repair, async ({ vmid, text, digest }, call) => {
    await guestLock(services, type, vmid, {}, async () => {
      const guest = salvage(vmid);
      if (digest !== undefined && digest !== guest.digest) throw digestMismatch();
      // Raw LXC lines have no API option and can do anything on the node. Root edits them here, even if the
      // config is not damaged.
      const editable = type === 'lxc' && call.isRoot;
      if (guest.problems.length === 0 && !editable) {
        throw new RyokanError(
          'state',
          msg`[guest.notDamaged] the configuration of ${driver.label} ${vmid} is not damaged. Change its options instead (PUT …/config)`,
        );
      }
      const file = readRepaired(withStoredLines(text, guest.text));
      const change = repairChange(call, guest.file, file);
      driver.permissions.authorizeChange(services, call, vmid, change);
      if (change.set.lxc !== undefined) driver.config.assertRawLinesValid?.(file.properties, vmid);
      await writeGuest(store, guest, driver.config.keepInternalKeys(guest.file.properties, file), call.user);
    });
    return null;
  });
}

function readRepaired(text: string): GuestConfigFile {
  const { file, problems } = salvageConfigFile(text);
  if (problems.length === 0) return file;
  const wrong = problems.map(({ line, problem }) => `line ${line}: ${problem}`).join('; ');
  throw new RyokanError(
    'parameter',
    msg`[guest.repairDamaged] nothing was changed, because the new text is damaged as well: ${wrong}`,
  );
}

/**
 * Converts a repair into a config change, so that the usual per-option permissions apply. Only root may
 * change pending changes, snapshots and special sections.
 */
function repairChange(call: Call, before: GuestConfigFile, after: GuestConfigFile): ConfigChange {
  const others = ({ pending, snapshots, special }: GuestConfigFile) =>
    JSON.stringify([pending, snapshots, special]);
  if (!call.isRoot && others(before) !== others(after)) {
    throw new RyokanError(
      'forbidden',
      msg`[guest.repairSections] only root@pam can change the pending changes and snapshots in a configuration document`,
    );
  }
  const set = changed(before.properties, after.properties);
  const removed = Object.keys(before.properties).filter((key) => !(key in after.properties));
  return { set, delete: removed, revert: [], force: false };
}

const changed = (before: ConfigProperties, after: ConfigProperties): ConfigProperties =>
  Object.fromEntries(Object.entries(after).filter(([key, value]) => before[key] !== value));
