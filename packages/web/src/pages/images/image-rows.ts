/** Merges the images that a node can launch with the installation files on its storages. */
import { launchOptions, type OfferedImage } from '@ryokan/api/methods/guests/launch.ts';
import { volumeList } from '@ryokan/api/methods/storage/storage.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useEffect } from 'react';
import { onTaskEnd } from '../../api/live.ts';
import { invalidate, useCall } from '../../api/query.ts';
import { useStorages, useVolumes, type Volume, volumeName } from '../../api/volumes.ts';
import { localized } from '../../i18n/messages.ts';
import { isWritableStorage } from '../../util/storage-type.ts';

export type FileKind = 'iso' | 'vztmpl' | 'import';

export const kindLabels = {
  cloud: 'images.cloud',
  template: 'images.template',
  iso: 'images.iso',
  vztmpl: 'images.vztmpl',
  import: 'images.import',
} as const;

export interface ImageRow {
  readonly key: string;
  readonly name: string;
  readonly kind: keyof typeof kindLabels;
  /** Present if the image can be launched in one step. */
  readonly offer?: OfferedImage | undefined;
  readonly volume?: Volume;
  /** The template that holds the image. */
  readonly vmid?: number | undefined;
}

export const storageOf = ({ volid }: Volume): string => volid.split(':')[0] ?? '';

function useFiles(node: string, kind: FileKind) {
  const { volumes, loaded, isError } = useVolumes(node, kind);
  const { storages, inactive } = useStorages(node, kind);
  // The "files" of an ESXi storage are the VMs of that host.
  const names = storages.filter(isWritableStorage).map(({ storage }) => storage);
  const files = volumes.filter((volume) => names.includes(storageOf(volume)));
  return { kind, storages: names, files, loaded, isIncomplete: isError || inactive.length > 0 };
}

export function useImages(node: string) {
  const options = useCall(launchOptions, { node }, { enabled: node !== '' });
  const stores = [useFiles(node, 'iso'), useFiles(node, 'import'), useFiles(node, 'vztmpl')];
  useEffect(() => onTaskEnd(() => void invalidate(launchOptions, volumeList)), []);
  const { images = [], problems = [] } = options.data ?? {};
  const stored = stores.flatMap(({ kind, files }) =>
    files.map((volume): ImageRow => {
      const offer = images.find(({ image, volid = image }) => volid === volume.volid);
      const name = offer?.volid ? offer.description : volumeName(volume.volid);
      return { key: volume.volid, name, kind, volume, offer };
    }),
  );
  const others = images
    .filter((offer) => !stored.some((row) => row.offer === offer))
    .map(
      (offer): ImageRow => ({
        key: `${offer.type}/${offer.image}`,
        name: offer.description,
        kind: offer.kind === 'container' ? 'vztmpl' : offer.kind,
        vmid: offer.kind === 'template' ? Number(offer.image) : offer.vmid,
        offer,
      }),
    );
  return {
    options,
    stores,
    rows: [...others, ...stored],
    problems: problems.map((problem) => localized(textIn(problem, 'message') ?? '')),
  };
}
