interface Traits {
  readonly type: string;
  readonly shared?: number | undefined;
  readonly avail?: number | undefined;
}

/** No volumes can be created on an iSCSI storage, which only lists the disks of its target. */
const takesSharedVolumes = ({ type, shared, avail = 0 }: Traits): boolean =>
  Boolean(shared) && avail > 0 && !type.startsWith('iscsi');

/** Moves the shared storages to the front, so that a guest with the default storages can migrate and fail over. */
export const sharedFirst = <S extends Traits>(storages: readonly S[]): S[] =>
  [...storages].sort((a, b) => Number(takesSharedVolumes(b)) - Number(takesSharedVolumes(a)));
