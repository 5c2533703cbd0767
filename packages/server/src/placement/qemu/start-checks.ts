/** Checks of a VM's hardware and host paths, for a node that may have to start the VM. */

import { createHash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { RyokanError, textOf } from '@ryokan/api/errors.ts';
import { qemuVolumeKeys } from '@ryokan/api/schema/qemu-config.ts';
import { type AnyText, msg } from '@ryokan/api/text.ts';
import { dirEntries, requireMapping } from '../../guests/core/mappings.ts';
import type { Guest } from '../../guests/guest.ts';
import { isCdrom, salvageDrive } from '../../guests/qemu/drive-value.ts';
import { assertNodeFitsVm } from '../../guests/qemu/lifecycle/node-fitness.ts';
import { assertCommandLineValid } from '../../guests/qemu/lifecycle/planned-start.ts';
import { nodeFacts } from '../../guests/qemu/lifecycle/start-host.ts';
import type { StartCheck } from '../start-check.ts';
import { mappedDevices, nodeDevices } from './node-devices.ts';

export function vmStartChecks(guest: Guest, isFirstStart: boolean): StartCheck[] {
  // A hook script may create the paths itself.
  const paths = guest.config.properties.hookscript ? [] : [...diskChecks(guest), ...folderChecks(guest)];
  return [hardwareCheck(guest, isFirstStart), ...paths];
}

/** Keys that change without affecting what the VM needs, as during a backup. */
const irrelevantKeys = new Set(['lock', 'description', 'tags', 'name', 'display-name', 'parent']);

function hardwareCheck({ vmid, config: { properties } }: Guest, isFirstStart: boolean): StartCheck {
  const relevant = Object.entries(properties).filter(([key]) => !irrelevantKeys.has(key));
  const text = JSON.stringify([relevant.sort(), properties.lock === 'suspended']);
  return {
    name: `vm:${vmid}:${createHash('sha256').update(text).digest('hex').slice(0, 16)}`,
    async run(services) {
      const facts = await nodeFacts({ services });
      try {
        await assertNodeFitsVm(services, vmid, properties, facts);
        if (isFirstStart) await assertCommandLineValid(services, vmid, properties);
        return undefined;
      } catch (error) {
        if (error instanceof RyokanError) return textOf(error);
        throw error;
      }
    },
  };
}

/** Host disks that the config declares to be the same on all nodes. */
const diskChecks = ({ config: { properties } }: Guest): StartCheck[] =>
  qemuVolumeKeys.flatMap((key) => {
    const drive = properties[key] === undefined ? undefined : salvageDrive(key, properties[key]);
    if (!drive?.file.startsWith('/') || isCdrom(drive)) return [];
    return [{ name: `path:${drive.file}`, key, run: () => missingPath(drive.file) }];
  });

const folderChecks = ({ config }: Guest): StartCheck[] =>
  mappedDevices(nodeDevices(config.properties))
    .filter(({ mapping }) => mapping.kind === 'dir')
    .map(({ mapping: { id } }) => ({
      name: `dir:${id}`,
      async run({ store, settings }) {
        const [entry] = dirEntries(requireMapping(store, 'dir', id), settings.node);
        return entry && missingPath(entry.path);
      },
    }));

/** Asynchronous, because the path may be on a network file system that hangs. */
async function missingPath(path: string): Promise<AnyText | undefined> {
  try {
    return void (await stat(path));
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
    return msg`[ha.pathMissing] '${path}' does not exist`;
  }
}
