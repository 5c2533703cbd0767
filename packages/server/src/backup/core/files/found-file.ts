/** Describes the files that are found in the file system of a disk image. */

export interface FoundFile {
  /** May contain any bytes; see util/file-name.ts. */
  readonly name: string;
  readonly type: 'file' | 'folder' | 'link' | 'other';
  readonly size: number;
  /** Modification time in seconds since the epoch. */
  readonly time?: number;
  /** True if 7-Zip would return something other than the content of the file. */
  readonly isUnreadable?: boolean;
}

/** The properties of a file that 7-Zip lists, but does not apply when it extracts the file. */
export interface FileMetadata {
  /** The owner and mode are only known for file systems with Unix permissions. */
  readonly uid?: number;
  readonly gid?: number;
  /** Permission bits. 7-Zip does not report setuid, setgid or the sticky bit. */
  readonly mode?: number;
  /** True if the extracted file is only a placeholder, as for a device, FIFO, socket or unreadable file. */
  readonly isPlaceholder: boolean;
}

/** Returns the metadata for a path relative to an extracted directory, such as `/ssh/key`, or '' for the directory. */
export type MetadataLookup = (path: string) => FileMetadata | undefined;
