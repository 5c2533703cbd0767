interface Traits {
  readonly type: string;
  readonly shared?: number | undefined;
  readonly avail?: number | undefined;
  readonly 'backup-target'?: number | undefined;
}

/** No volumes can be created on an iSCSI or NVMe storage, which only lists the disks of its target. */
export const createsVolumes = ({ type }: Traits): boolean => !type.startsWith('iscsi') && type !== 'nvmeof';

const takesSharedVolumes = (storage: Traits): boolean =>
  Boolean(storage.shared) && !storage['backup-target'] && (storage.avail ?? 0) > 0 && createsVolumes(storage);

/**
 * Moves the shared storages to the front, so that a guest with the default storages can migrate and fail over. The target
 * of a backup job keeps its place.
 */
export const sharedFirst = <S extends Traits>(storages: readonly S[]): S[] =>
  [...storages].sort((a, b) => Number(takesSharedVolumes(b)) - Number(takesSharedVolumes(a)));
