/** Checks for the dialogs that add a file to a storage. */
import { nodeStorageList, volumeList } from '@ryokan/api/methods/storage/storage.ts';
import type { FileContent } from '@ryokan/api/schema/volume-id.ts';
import { useCall } from '../api/query.ts';
import { useUnseen } from '../api/visibility.ts';
import { type Translate, useT } from '../i18n/index.ts';
import { useFormat } from '../util/use-format.ts';
import type { Check } from './core/checks.tsx';

const digitsOf: Readonly<Record<string, number>> = {
  md5: 32,
  sha1: 40,
  sha224: 56,
  sha256: 64,
  sha384: 96,
  sha512: 128,
};

/** Returns the error for a checksum that the algorithm cannot have produced. */
export function checksumProblem(algorithm: string, checksum: string, t: Translate): string | undefined {
  const digits = digitsOf[algorithm];
  if (digits === undefined || (checksum.length === digits && /^[0-9a-f]+$/i.test(checksum))) return undefined;
  return t('check.checksum', { algorithm: algorithm.toUpperCase(), digits });
}

interface Destination {
  readonly node: string;
  readonly storage: string;
  readonly content: FileContent;
}

/** Returns whether the storage is known to hold the volume. */
export function useVolumeExists(destination: Destination, volid: string): boolean {
  const { data = [] } = useCall(volumeList, destination, {
    enabled: destination.storage !== '',
    staleTime: 0,
  });
  return data.some((volume) => volume.volid === volid);
}

export function useStorageChecks(node: string, storage: string): Check[] {
  const t = useT();
  const unseenStorages = useUnseen('storages');
  return storage === ''
    ? [{ state: 'error', text: unseenStorages?.text ?? t('check.noStorage', { node }) }]
    : [];
}

/** Checks that a file fits on the storage. If not, offers one of `storages` that has room. */
export function useSpaceChecks(
  { node, storage, content }: Destination,
  size: number,
  storages: readonly string[],
  onStorage: (storage: string) => void,
): Check[] {
  const t = useT();
  const format = useFormat();
  const { data = [] } = useCall(nodeStorageList, { node, content }, { staleTime: 0, everyMs: 10_000 });
  const { total, avail = size } = data.find((entry) => entry.storage === storage) ?? {};
  if (!total || size <= avail) return [];
  const other = data.find((entry) => storages.includes(entry.storage) && (entry.avail ?? 0) >= size)?.storage;
  return [
    {
      state: 'error',
      text: t('check.fileTooLarge', { storage, size: format.bytes(size), free: format.bytes(avail) }),
      remedy:
        other === undefined
          ? undefined
          : { text: t('check.useStorage', { storage: other }), run: () => onStorage(other) },
    },
  ];
}
