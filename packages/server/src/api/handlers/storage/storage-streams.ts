/** Tasks that export and import volumes as streams. */
import { createWriteStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { RyokanError } from '@ryokan/api/errors.ts';
import { volumeExport, volumeFetch, volumeImport } from '@ryokan/api/methods/storage/storage-streams.ts';
import { type ImageName, parseVolumeId, parseVolumeName } from '@ryokan/api/schema/volume-id.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Services } from '../../../guests/core/services.ts';
import type { ByteSink } from '../../../storage/streams/format.ts';
import { openStream } from '../../../storage/streams/node-stream.ts';
import {
  type NewVolumeRequest,
  receiveVolume,
  sendFormats,
  sendVolume,
} from '../../../storage/streams/volume-streams.ts';
import type { HandlerTable } from '../../handler-table.ts';

export function storageStreamHandlers(table: HandlerTable, services: Services): void {
  const { storage: manager } = services;

  table.onTask(volumeExport, {
    async check({ volume, format, snapshot, base, 'with-snapshots': withSnapshots }) {
      const info = await manager.info(volume);
      const state = { snapshot, base, withSnapshots } as Parameters<typeof sendFormats>[2];
      const possible = await sendFormats(services, info, state);
      if (possible.includes(format)) return;
      throw new RyokanError(
        'unsupported',
        msg(
          'storage.exportFormats',
        )`'${volume}' cannot be exported as '${format}'. Possible formats: ${possible.join(', ') || 'none'}`,
      );
    },
    async run({ volume, format, filename, snapshot, base, 'with-snapshots': withSnapshots }, task) {
      const state = {
        ...(snapshot === undefined ? {} : { snapshot }),
        ...(base === undefined ? {} : { base }),
        ...(withSnapshots ? { withSnapshots } : {}),
      };
      const { sink, finish } = fileSink(filename);
      await sendVolume(services, { volid: volume, format, ...state }, sink, task);
      await finish();
      task.log(msg('storage.exported')`exported '${volume}'`);
    },
  });

  table.onTask(volumeImport, {
    check: ({ volume }) => {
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
        const volid = await receiveVolume(services, request, file.createReadStream(readAhead), task);
        task.log(msg('storage.imported')`successfully imported '${volid}'`);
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
        throw new RyokanError('exists', msg('storage.volumeExists')`volume '${volid}' already exists`);
    },
    async run({ storage, volume, format, host, port, key }, task) {
      const request = { storage, format, ...(await volumeSpecOf(volume)) };
      const input = await openStream({ host, port, key }, task.signal);
      const volid = await receiveVolume(services, request, input, task);
      task.log(msg('storage.volumeCreated')`created volume '${volid}'`);
    },
  });

  const isTaken = (volid: string): Promise<boolean> =>
    manager.info(volid).then(
      () => true,
      () => false,
    );
}

const readAhead = { highWaterMark: 1024 ** 2 };

type VolumeSpec = Pick<NewVolumeRequest, 'vmid' | 'name' | 'volume' | 'content'>;

/**
 * Derives the allocation parameters from a volume name. If `isTaken` returns true, the name is omitted so
 * that the storage picks one.
 */
async function volumeSpecOf(name: string, isTaken = async () => false): Promise<VolumeSpec> {
  const wanted = parseVolumeName(name);
  if (wanted.kind === 'file')
    return { vmid: 0, name: wanted.file, volume: wanted.format, content: wanted.content };
  const { vmid, file, format } = wanted as ImageName;
  return { vmid, volume: format, ...((await isTaken()) ? {} : { name: file }) };
}

/** Returns a sink that writes to a new file, an empty file or a pipe. */
function fileSink(path: string): { readonly sink: ByteSink; finish(): Promise<void> } {
  const output = createWriteStream(path, { mode: 0o600 });
  let problem: Error | undefined;
  output.on('error', (error) => {
    problem = error;
  });
  return {
    sink: (bytes) =>
      new Promise((resolve, reject) => {
        if (problem) return reject(problem);
        output.write(bytes, (error) => (error ? reject(error) : resolve()));
      }),
    finish: () =>
      new Promise((resolve, reject) => {
        output.once('close', () => (problem ? reject(problem) : resolve()));
        output.end();
      }),
  };
}
