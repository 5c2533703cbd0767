/** Tasks that export and import volumes as streams. */
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { volumeExport, volumeFetch, volumeImport } from '@ryokan/api/methods/storage/storage-streams.ts';
import { parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Services } from '../../../node/services.ts';
import { assertNotDeduplicated } from '../../../storage/copy/local-copy.ts';
import {
  assertNotDescriptorPath,
  assertNotVolumeItself,
  fileSink,
} from '../../../storage/copy/streams/file-sink.ts';
import { openStream } from '../../../storage/copy/streams/node-stream.ts';
import { volumeSpecOf } from '../../../storage/copy/streams/volume-spec.ts';
import { receiveVolume, sendFormats, sendVolume } from '../../../storage/copy/streams/volume-streams.ts';
import { stagedFileUndo } from '../../../storage/sources/uploads/undos.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function storageStreamHandlers(table: HandlerTable, services: Services): void {
  const { storage: manager } = services;

  table.onTask(volumeExport, {
    async check({ volume, format, filename, snapshot, base, decrypt, 'with-snapshots': withSnapshots }) {
      assertNotDescriptorPath(filename);
      const info = await manager.info(volume);
      assertNotDeduplicated(volume);
      const state = { snapshot, base, withSnapshots } as Parameters<typeof sendFormats>[2];
      const possible = await sendFormats(services, info, state);
      // Only the native stream of a backend contains the disk as it is stored.
      if (info.format === 'luks' && format === 'raw+size' && !decrypt)
        throw new RyokanError(
          'parameter',
          msg`[storage.exportDecrypts] '${volume}' is encrypted, and the export would not be. Set 'decrypt' to export it anyway, or back up its VM`,
        );
      if (possible.includes(format)) return;
      throw new RyokanError(
        'unsupported',
        msg`[storage.exportFormats] '${volume}' cannot be exported as '${format}'. Possible formats: ${possible.join(', ') || 'none'}`,
      );
    },
    async run({ volume, format, filename, snapshot, base, 'with-snapshots': withSnapshots }, task) {
      const state = {
        ...(snapshot === undefined ? {} : { snapshot }),
        ...(base === undefined ? {} : { base }),
        ...(withSnapshots ? { withSnapshots } : {}),
      };
      const { capabilities } = await manager.driver(parseVolumeId(volume).storage);
      if (capabilities.localPath) await assertNotVolumeItself(filename, await manager.path(volume));
      const { sink, finish, close } = fileSink(filename, (path) =>
        task.undo(stagedFileUndo, { path, isUserFolder: 1 }),
      );
      try {
        await sendVolume(services, { volid: volume, format, ...state }, sink, task);
        await finish();
      } finally {
        await close();
      }
      task.log(msg`[storage.exported] exported '${volume}'`);
    },
  });

  table.onTask(volumeImport, {
    check: ({ volume, filename }) => {
      assertNotDescriptorPath(filename);
      const { storage, name } = parseVolumeId(volume);
      const wanted = parseVolumeName(name);
      manager.assertContentAllowed(storage, wanted.kind === 'image' ? 'images' : wanted.content);
    },
    async run({ volume, format, filename, base, 'allow-rename': mayRename }, task) {
      const { storage, name } = parseVolumeId(volume);
      const wanted = await volumeSpecOf(name, async () => mayRename === true && (await isTaken(volume)));
      const request = { storage, format, ...wanted, ...(base === undefined ? {} : { base }) };
      const file = await open(filename, 'r');
      try {
        // A block device is usually larger than the stream on it.
        const expectsEnd = !(await file.stat()).isBlockDevice();
        const input = file.createReadStream(readAhead);
        const volid = await receiveVolume(services, { ...request, expectsEnd }, input, task);
        task.log(msg`[storage.imported] successfully imported '${volid}'`);
      } finally {
        await file.close().catch(() => {});
      }
    },
  });

  table.onTask(volumeFetch, {
    async check({ storage, volume }) {
      const wanted = parseVolumeName(volume);
      manager.assertContentAllowed(storage, wanted.kind === 'image' ? 'images' : wanted.content);
      const volid = `${storage}:${volume}`;
      if (await isTaken(volid))
        throw new RyokanError('exists', msg`[storage.volumeExists] volume '${volid}' already exists`);
    },
    async run({ storage, volume, format, host, port, key }, task) {
      const request = { storage, format, ...(await volumeSpecOf(volume)) };
      const input = await openStream({ host, port, key }, task.signal);
      const volid = await receiveVolume(services, request, input, task);
      task.log(msg`[storage.volumeCreated] created volume '${volid}'`);
    },
  });

  const isTaken = (volid: string): Promise<boolean> =>
    manager.info(volid).then(
      () => true,
      () => false,
    );
}

const readAhead = { highWaterMark: 1024 ** 2 };
