/** Handlers that read the metadata of importable files and import Proxmox VE guest configs. */

import { stat } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import {
  hostImportMetadata,
  importMetadata,
  isoInfo,
  lxcImportConfig,
  qemuImportConfig,
} from '@ryokan/api/methods/storage/storage-import.ts';
import { isDiskImageName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import { checkMetadata } from '../../../import/conversion/metadata.ts';
import { describeNote } from '../../../import/conversion/notes.ts';
import { describeImport } from '../../../import/describe.ts';
import { importConfig } from '../../../import/foreign-config.ts';
import { describeEsxiVolume } from '../../../import/vmware/esxi-vm.ts';
import type { Services } from '../../../node/services.ts';
import { authorizeStorageView, authorizeVolumeRead } from '../../../storage/core/volume-access.ts';
import { volumeIdOf } from '../../../storage/core/volume-requests.ts';
import { detectIsoSystem } from '../../../storage/images/iso-system.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function storageImportHandlers(table: HandlerTable, services: Services): void {
  const { storage: manager } = services;
  table.on(importMetadata, async (params, call) => {
    const { storage, volid } = volumeIdOf(params);
    authorizeStorageView(call, storage);
    const volume = await manager.info(volid);
    authorizeVolumeRead(call, { ...volume, storage });
    const { vsphere } = await manager.driver(storage);
    if (vsphere)
      return checkMetadata(services, await describeEsxiVolume(vsphere, volid, call.signal), params.set);
    if (volume.content !== 'import' && !(volume.content === 'iso' && isDiskImageName(volid))) {
      throw new RyokanError(
        'unsupported',
        msg`[import.wrongContent] '${volid}' has the content type '${volume.content}'. Upload the file again with the content type 'import'`,
      );
    }
    const file = { path: await manager.path(volid), source: volid, format: params['import-format'] };
    return checkMetadata(services, await describeImport(file, services.paths.run, call.signal), params.set);
  });

  table.on(isoInfo, async (params, call) => {
    const { storage, volid } = volumeIdOf(params);
    authorizeStorageView(call, storage);
    const volume = await manager.info(volid);
    authorizeVolumeRead(call, { ...volume, storage });
    const { localPath } = (await manager.driver(storage)).capabilities;
    if (volume.content !== 'iso' || !localPath) return { system: 'unknown' as const };
    return detectIsoSystem(await manager.path(volid), call.signal);
  });

  table.on(hostImportMetadata, async ({ path, 'import-format': format, set }, call) => {
    const stats = await stat(path).catch(() => undefined);
    if (!stats?.isFile())
      throw new RyokanError('not-found', msg`[import.noFile] file '${path}' does not exist`);
    const metadata = await describeImport({ path, source: path, format }, services.paths.run, call.signal);
    return checkMetadata(services, metadata, set);
  });

  for (const [method, type] of [
    [qemuImportConfig, 'qemu'],
    [lxcImportConfig, 'lxc'],
  ] as const)
    table.on(method, async ({ vmid, config }, call) => {
      const { missing, notes } = await importConfig(services, type, vmid, config, call.user);
      return { missing, notes: notes.map(describeNote) };
    });
}
