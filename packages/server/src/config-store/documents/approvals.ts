/**
 * What root@pam has approved beyond the general rules (document `priv/approvals.json`): folders of the node outside the
 * roots that storages and guests may use, and hook scripts with the digest of their text. Uses that existed before there
 * was such a document are recorded once with `review`, see guests/legacy-approvals.ts.
 */
import { type ConfigStore, update } from '../store.ts';

export const approvalsPath = 'priv/approvals.json';

export interface FolderApproval {
  /** It was in use before approvals existed, and nobody has looked at it since. */
  readonly review?: true;
}

export interface ScriptApproval extends FolderApproval {
  /** SHA-256 of the text, hex. Absent for a script that could not be read at the upgrade: its next run fills it in. */
  readonly sha256?: string;
}

export interface Approvals {
  /** Folders that storages may use, by real path, without links; with all that is below them. */
  readonly storageFolders: Readonly<Record<string, FolderApproval>>;
  /** Folders that directory mappings and mount points may give to guests, the same way. */
  readonly guestFolders: Readonly<Record<string, FolderApproval>>;
  /** By volume id. */
  readonly hookscripts: Readonly<Record<string, ScriptApproval>>;
}

const none: Approvals = { storageFolders: {}, guestFolders: {}, hookscripts: {} };

/** Undefined until the first start with approvals has recorded what existed. */
export function readApprovals(store: ConfigStore): Approvals | undefined {
  const text = store.get(approvalsPath)?.text;
  return text === undefined ? undefined : { ...none, ...(JSON.parse(text) as Partial<Approvals>) };
}

export async function changeApprovals(
  store: ConfigStore,
  author: string,
  edit: (approvals: Approvals) => Approvals,
): Promise<void> {
  const write = (text: string | undefined) => {
    const present = text === undefined ? none : { ...none, ...(JSON.parse(text) as Partial<Approvals>) };
    return `${JSON.stringify(edit(present), null, 1)}\n`;
  };
  await update(store, approvalsPath, write, { author });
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

export function approveFolders(
  store: ConfigStore,
  author: string,
  kind: 'storageFolders' | 'guestFolders',
  folders: readonly string[],
): Promise<void> {
  return changeApprovals(store, author, (all) => ({
    ...all,
    [kind]: { ...all[kind], ...Object.fromEntries(folders.map((path) => [path, {}])) },
  }));
}
