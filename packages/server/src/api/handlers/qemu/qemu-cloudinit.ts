/** Handlers for VM cloud-init and for editing snippets. */

import type { ParamsOf } from '@ryokan/api/method.ts';
import {
  cloudInitDump,
  cloudInitPending,
  cloudInitUpdate,
  snippetRead,
  snippetWrite,
} from '@ryokan/api/methods/qemu/qemu-cloudinit.ts';
import { formatVolumeId } from '@ryokan/api/schema/volume-id.ts';
import { skipInDryRun } from '../../../config-store/dry-run.ts';
import { guestLock } from '../../../guests/core/guest-lock.ts';
import { assertGuestUnlocked, readGuest } from '../../../guests/core/guest-store.ts';
import { payingPool, withCharge } from '../../../guests/core/quota/charge.ts';
import { cloudInitRows } from '../../../guests/qemu/cloud-init/changes.ts';
import { dumpVmCloudInit } from '../../../guests/qemu/cloud-init/refresh.ts';
import { regenerateCloudInit } from '../../../guests/qemu/cloud-init/regenerate.ts';
import { guestAccount } from '../../../guests/qemu/guest-account.ts';
import { readSnippet, writeSnippet } from '../../../storage/sources/snippet.ts';
import { volumeIfPresent } from '../../../storage/sources/uploads/incoming.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { withUndo } from '../../inline-change.ts';
import { authorizeSnippetChange } from '../../policy/snippet-access.ts';

export function cloudInitHandlers(table: HandlerTable, services: DaemonServices): void {
  const { store, settings, locks } = services;
  const read = (vmid: number) => readGuest(store, 'qemu', settings.node, vmid);

  table.on(cloudInitPending, ({ vmid }) => cloudInitRows(read(vmid).file));

  table.on(
    cloudInitUpdate,
    async ({ vmid }, call) => {
      read(vmid);
      await guestLock(services, 'qemu', vmid, {}, async () => {
        assertGuestUnlocked(read(vmid).file.properties);
        await withUndo(services, call, (context) =>
          regenerateCloudInit(services, vmid, guestAccount(), context),
        );
      });
      return null;
    },
    {
      plan({ vmid }) {
        assertGuestUnlocked(read(vmid).file.properties);
        skipInDryRun(`regenerates the cloud-init drive of VM ${vmid}`);
      },
    },
  );

  table.on(cloudInitDump, ({ vmid, type }, call) =>
    dumpVmCloudInit(services, vmid, type, call.can(`/vms/${vmid}`, ['VM.Config.Cloudinit'])),
  );

  table.on(snippetRead, ({ storage, name }) => readSnippet(services.storage, storage, name));

  const write = async ({ storage, name, content, digest }: ParamsOf<typeof snippetWrite>, call: Call) => {
    const volid = formatVolumeId(storage, `snippets/${name}`);
    await authorizeSnippetChange(services, call, volid);
    const save = () =>
      writeSnippet(services.storage, { storage, name, content, digest, spool: services.paths.spool });
    return locks.with(`snippet-${storage}-${name}`, async () => {
      const request = { user: call.user, storage };
      if (
        payingPool(services.store, request) === undefined ||
        (await volumeIfPresent(services.storage, volid))
      )
        return save();
      return withCharge(services, request, Buffer.byteLength(content), save);
    });
  };
  table.on(snippetWrite, write, { plan: async (params, call) => void (await write(params, call)) });
}
