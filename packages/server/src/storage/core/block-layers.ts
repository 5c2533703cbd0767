/** How a storage driver describes a volume to QEMU, and how the two change its backing chain while a guest runs. */

/** QEMU blockdev options for the protocol (file driver) node of a volume. See the QMP reference. */
export interface QemuBlockSource {
  readonly driver: 'file' | 'host_device' | 'host_cdrom' | 'rbd' | 'iscsi' | 'nfs' | 'nbd';
  readonly [option: string]: string | number | boolean | QemuSocketAddress;
}

export type QemuSocketAddress =
  | { readonly type: 'inet'; readonly host: string; readonly port?: string }
  | { readonly type: 'unix'; readonly path: string };

/**
 * Operations that a driver can ask QEMU to perform on the backing chain of an open image. `depth` 0 is the
 * active layer that the guest writes to, 1 is the layer below it, and so on.
 */
export interface LiveLayers {
  /** Tells QEMU that the file of a layer has been renamed. */
  moved(depth: number, to: QemuBlockSource): Promise<void>;
  /**
   * Commits layer `depth` into the layer below. The merged layer then takes the place of layer `depth`.
   * `replace` is called once both layers have the same content, and must rename the lower file to the upper
   * file's name. After `replace` returns, the merged layer is located at `to`. `backing` is the backing file
   * name that the layer above uses for the merged layer.
   */
  commit(depth: number, backing: string, to: QemuBlockSource, replace: () => Promise<void>): Promise<void>;
  /**
   * Streams data from the layer below into layer `depth` and drops the lower layer from the chain. `backing`
   * is the new backing file of layer `depth`.
   */
  stream(depth: number, backing: string | undefined): Promise<void>;
  /** Resolves to false if `commit` is not possible for this disk, so that `stream` must be used instead. */
  canCommit?(): Promise<boolean>;
}

/** Snapshot operations for running guests, used when `capabilities.liveSnapshot` is `layers`. */
export interface LayeredSnapshots {
  /**
   * Returns the backing chain of the current state, top layer first. Each layer below the top is a snapshot
   * or the base of a linked clone.
   */
  chain(name: string): Promise<{ readonly snapshot?: string; readonly source: QemuBlockSource }[]>;
  /** Returns true if the image at `path` is the one that stores `snapshot`. */
  keeps(name: string, snapshot: string, path: string): Promise<boolean>;
  /**
   * Turns the current image into the snapshot and creates an empty overlay on top. Notifies QEMU through
   * `moved` before the overlay takes over the old name. The caller must then switch QEMU to the overlay.
   */
  create(name: string, snapshot: string, live: Pick<LiveLayers, 'moved'>): Promise<void>;
  /** Rolls back `create`, provided that QEMU is not yet writing to the overlay. Idempotent. */
  takeBack(name: string, snapshot: string, live: Pick<LiveLayers, 'moved'>): Promise<void>;
  delete(name: string, snapshot: string, live: LiveLayers): Promise<void>;
}
