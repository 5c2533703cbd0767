/** Handlers for restoring single files from backups. Permission to read a backup includes its files. */

import { ParameterError } from '@ryokan/api/errors.ts';
import { fileRestoreDownload, fileRestoreList } from '@ryokan/api/methods/backup/file-restore.ts';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg, withTexts } from '@ryokan/api/text.ts';
import { notBackupError, withBackup } from '../../../backup/core/source.ts';
import type { BackupEntry, PathInBackup } from '../../../backup/core/strategy.ts';
import { listBackupPath, saveBackupPath } from '../../../backup/restore/backup-files.ts';
import { authorizeVolumeRead } from '../../../storage/core/volume-access.ts';
import { volumeIdOf } from '../../../storage/core/volume-requests.ts';
import { decodeName, displayName, encodeName } from '../../../util/file-name.ts';
import { TimeSlices } from '../../../util/time-slices.ts';
import type { DaemonServices } from '../../daemon-services.ts';
import { FileReply } from '../../dispatcher.ts';
import type { Call, HandlerTable } from '../../handler-table.ts';
import { authorizeBackupOwner } from '../../policy/backup-access.ts';

const entryTypeCodes = { disk: 'v', folder: 'd', file: 'f', link: 'l', other: 'f' } as const satisfies Record<
  BackupEntry['type'],
  string
>;

export function fileRestoreHandlers(table: HandlerTable, services: DaemonServices): void {
  const { paths, storage: manager } = services;
  table.on(fileRestoreList, async (params, call) => {
    const place = decoded(params.filepath);
    const entries = await inBackup(params, call, (location) => listBackupPath(paths, location));
    const describe = ({ name, type, size, time, warning }: BackupEntry) => ({
      filepath: encoded(place === '' ? name : `${place}/${name}`),
      text: displayName(name),
      type: entryTypeCodes[type],
      leaf: type !== 'disk' && type !== 'folder',
      size,
      ...(time === undefined ? {} : { mtime: time }),
      ...(warning === undefined ? {} : withTexts({ warning })),
    });
    const slices = new TimeSlices(call.signal);
    const rows = [];
    for (const entry of entries) {
      if (slices.isOver) await slices.next();
      rows.push(describe(entry));
    }
    return rows;
  });
  table.on(fileRestoreDownload, async ({ tar = false, ...params }, call) => {
    const { file, fileName, warning } = await inBackup(params, call, (location) =>
      saveBackupPath(paths, location, tar),
    );
    return new FileReply(file, fileName, warning?.toString());
  });

  async function inBackup<T>(
    params: { readonly storage: string; readonly volume: string; readonly filepath: string },
    call: Call,
    work: (location: PathInBackup) => Promise<T>,
  ): Promise<T> {
    const { volid, storage } = volumeIdOf(params);
    const file = parseVolumeName(parseVolumeId(volid).name);
    if (file.kind !== 'file' || file.content !== 'backup') throw notBackupError(volid);
    const owner = file.vmid === undefined ? {} : { vmid: file.vmid };
    authorizeVolumeRead(call, { storage, content: 'backup', ...owner });
    await authorizeBackupOwner(services, call, await manager.info(volid));
    const place = decoded(params.filepath);
    return withBackup(manager, volid, (backup) => work({ backup, place, signal: call.signal }));
  }
}

const encoded = (path: string): string => encodeName(path).toString('base64');

function decoded(text: string): string {
  if (text === '/') return '';
  const path = decodeName(Buffer.from(text, 'base64')).replace(/^\/+|\/+$/g, '');
  if (!path.includes('\0') && !path.split('/').some((part) => part === '..' || part === '.')) return path;
  throw new ParameterError({ filepath: msg`[backup.badPath] not a path in a backup` });
}
