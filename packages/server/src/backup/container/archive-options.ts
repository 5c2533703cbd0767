/** The destination and the options of a container archive. */

import type { RateLimit } from '../../util/rate-limit.ts';
import type { BackupMode } from '../core/options.ts';
import type { BackupOrigin } from '../core/origin.ts';
import type { PauseHooks } from '../core/strategy.ts';

/** Destination of the archive: a file or a datastore. */
export interface ArchiveOutput {
  /** Number of bytes written so far. */
  readonly taken: number;
  write(bytes: Buffer): Promise<void>;
}

export interface ArchiveContainerOptions {
  readonly mode: BackupMode;
  readonly origin?: BackupOrigin;
  readonly limit: RateLimit;
  /** Patterns of files to exclude from the backup. */
  readonly exclude: readonly string[];
  /** See `WriteRequest`. */
  readonly omitted?: readonly string[] | undefined;
  /** Called with the config key of each volume whose files are all excluded, or hidden by another volume. */
  readonly onVolumeExcluded?: ((key: string) => void) | undefined;
  /** Preferred directory for the temporary copy of a running container. */
  readonly scratch?: string | undefined;
  readonly hooks?: PauseHooks;
  /** Archives only the files, without the config. */
  readonly asTree?: boolean;
  /**
   * Selects the files to archive. The callback scans `root`, creates `folder` and writes the file `names`
   * into it: a list of NUL-terminated paths for tar, with each directory listed before its contents. `root`
   * holds the container's original files, in the state that is archived. The
   * callback must apply `exclude` itself.
   */
  readonly choose?: (root: string, folder: string, isSuspended: boolean) => Promise<void>;
  /**
   * Completes `choose` with the steps that need the backup storage, so it must not run while the container is suspended.
   * Returns false if it had to add files to `names`.
   */
  readonly confirmChoice?: () => Promise<boolean>;
  /** The folder that receives the backup. Absent for a server or a pipe. */
  readonly targetFolder?: string | undefined;
  /**
   * True if `choose` skips files that are unchanged since the last backup, so that reading is expected to be
   * quick.
   */
  readonly isShort?: boolean;
}

export interface TreeSteps {
  /** Runs on the original files while they cannot change. */
  choose(root: string, isSuspended?: boolean): Promise<void>;
  /** Returns the paths that `choose` has selected, as Latin-1 strings, or undefined if tar selects the files. */
  chosenPaths(): Promise<ReadonlySet<string> | undefined>;
  /** Writes the files to `output`. */
  archive(root: string): Promise<void>;
  /** Writes the files to `spool` without a rate limit, and without reading the last backup. */
  spool(root: string, spool: ArchiveOutput, listed?: ListedFiles): Promise<void>;
  readonly output: ArchiveOutput;
}

/** Limits an archive to some of the files. The exclude patterns of an archive still apply. */
export interface ListedFiles {
  /** NUL-terminated paths that start with `./`. Directories do not include their contents. */
  readonly names: AsyncIterable<Buffer>;
  /**
   * Set if the files can change while they are read. tar then omits those that it cannot open. This is
   * called if the archive may have wrong data for a file that did not change.
   */
  readonly onUnreliable?: () => void;
}
