/**
 * `priv/approvals.json` lists the exceptions that root@pam has approved. These are hook scripts with their
 * content digest, and host directories that storages or guests use outside the allowed roots. Scripts and
 * directories that were in use before approvals were introduced are recorded once with the `review` flag (see
 * upgrade/steps/approvals.ts).
 */

import { catalog } from '../catalog/catalog.ts';
import { type ConfigStore, update, type Write } from '../store.ts';

export const approvalsPath = catalog.approvals.path();

export interface FolderApproval {
  /** Set if the entry was already in use before approvals were introduced and has not been reviewed yet. */
  readonly review?: true;
}

export interface ScriptApproval extends FolderApproval {
  /**
   * Hex SHA-256 of the script. Absent if the script was unreadable during the upgrade. In that case, the
   * digest is recorded when the script next runs.
   */
  readonly sha256?: string;
  /** Hex SHA-256 of the files that the script uses from its own folder, by relative path. */
  readonly neighbors?: Readonly<Record<string, string>>;
}

export interface Approvals {
  /**
   * Directories that storages may use, including subdirectories. Keyed by real path, with symlinks resolved.
   */
  readonly storageFolders: Readonly<Record<string, FolderApproval>>;
  /**
   * Directories that directory mappings and mount points may expose to guests. Keyed like `storageFolders`.
   */
  readonly guestFolders: Readonly<Record<string, FolderApproval>>;
  /** Keyed by volume ID. */
  readonly hookscripts: Readonly<Record<string, ScriptApproval>>;
}

export const approvalsDocument = catalog.approvals.as<Partial<Approvals>>();

const noApprovals: Approvals = { storageFolders: {}, guestFolders: {}, hookscripts: {} };

/** Returns undefined until the data upgrade has recorded the existing uses, which in a cluster needs a quorum. */
export function readApprovals(store: ConfigStore): Approvals | undefined {
  const stored = approvalsDocument.read(store);
  if (stored) return { ...noApprovals, ...stored };
  return catalog.upgradeSteps.read(store)?.includes('existing-uses') ? noApprovals : undefined;
}

export async function changeApprovals(
  store: ConfigStore,
  author: string,
  edit: (approvals: Approvals) => Approvals,
): Promise<void> {
  await update(store, approvalsPath, (text) => editedText(text, edit), { author });
}

function editedText(text: string | undefined, edit: (approvals: Approvals) => Approvals): string {
  return approvalsDocument.format(edit({ ...noApprovals, ...approvalsDocument.parse(text) }));
}

export function approveHookscript(
  store: ConfigStore,
  author: string,
  volid: string,
  approval: ScriptApproval,
): Promise<void> {
  return changeApprovals(store, author, (all) => ({
    ...all,
    hookscripts: { ...all.hookscripts, [volid]: approval },
  }));
}

type FolderKind = 'storageFolders' | 'guestFolders';

const withFolders =
  (kind: FolderKind, folders: readonly string[]) =>
  (all: Approvals): Approvals => ({
    ...all,
    [kind]: { ...all[kind], ...Object.fromEntries(folders.map((path) => [path, {}])) },
  });

export function approveFolders(
  store: ConfigStore,
  author: string,
  kind: FolderKind,
  folders: readonly string[],
): Promise<void> {
  return changeApprovals(store, author, withFolders(kind, folders));
}

/** Like `approveFolders`, but returns the writes for a transaction of the caller. */
export function folderApprovalWrites(
  store: ConfigStore,
  kind: FolderKind,
  folders: readonly string[],
): Write[] {
  if (folders.length === 0) return [];
  return [
    { path: approvalsPath, text: editedText(store.get(approvalsPath)?.text, withFolders(kind, folders)) },
  ];
}
