/**
 * Applies changes to node firewall rules as a trial. The trial is reverted unless the caller confirms it. The
 * confirmation must use a connection that was opened after the new rules were loaded.
 *
 * The documents are saved before the first change. A revert keeps changes that other nodes made in the
 * meantime. The daemon performs the revert (watch.ts), at its next start if necessary. If the daemon is
 * killed, a separate process reloads the previous ruleset so that the node stays reachable.
 */
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { RyokanError } from '@ryokan/api/errors.ts';
import { Type } from '@ryokan/api/schema/types.ts';
import { msg } from '@ryokan/api/text.ts';
import { writeFileAtomic } from '../../host/files.ts';
import { installedPath } from '../../host/install-layout.ts';
import { run } from '../../host/process/exec.ts';
import { launch } from '../../host/process/launch.ts';
import { claimPidFile, releasePidFile } from '../../host/process/pidfile.ts';
import { uptime } from '../../host/process/procfs.ts';
import { defineStateFile } from '../../host/records/state-file.ts';
import { waitUntil } from '../../util/wait-until.ts';
import { bootId } from '../host/trial/state.ts';
import { assertNewConnection } from '../new-connection.ts';
import { clusterFirewall, nodeFirewall } from './documents.ts';
import { loadedRules } from './guard.ts';
import type { FirewallHost } from './node-facts.ts';
import { type Rename, revertedReferences } from './references/follow.ts';
import { type DocumentChange, revertDocumentChange } from './revert.ts';

/** Time to confirm a trial, counted from its latest change. */
export const firewallTrialSeconds = 30;
/**
 * Seconds after the deadline within which the daemon must revert the trial. After that, the daemon is
 * presumed dead.
 */
const graceSeconds = 5;

interface TrialState {
  readonly boot: string;
  /** Deadline in seconds since boot. */
  readonly deadline: number;
  /** Content of the documents before the trial. */
  readonly documents: Documents;
  /**
   * Changes made during the trial, oldest first. The field is absent while a change is in progress. If the
   * daemon is killed at that point, the revert restores the saved documents in full.
   */
  readonly changes?: readonly DocumentChange[];
  /** The renames, oldest first, which guests, VNets and other nodes have followed. Each is recorded before it is made. */
  readonly renames?: readonly Rename[] | undefined;
}

/** Document text by path, or null if the document does not exist. */
type Documents = Readonly<Record<string, string | null>>;

type TrialHost = { readonly paths: Pick<FirewallHost['paths'], 'root'> };

const folderOf = ({ paths }: TrialHost): string => join(paths.root, 'firewall-trial');
const filesOf = (folder: string) => ({
  state: join(folder, 'state.json'),
  rules: join(folder, 'ruleset.nft'),
  pid: join(folder, 'pid'),
  /** Marker file that exists if the last trial was reverted. */
  reverted: join(folder, 'reverted'),
});

const stateFile = defineStateFile<TrialState, string>({
  path: (folder) => filesOf(folder).state,
  schema: Type.Object({}),
  onDamage: 'refuse',
  mode: 0o600,
});

let lastChange: Promise<void> = Promise.resolve();

/**
 * Runs `change` as part of a trial. The first change starts the trial and saves the documents, and later ones
 * extend the deadline. If `change` throws, rejects with its error and adds nothing to the trial.
 */
export function changeFirewallOnTrial(
  host: FirewallHost,
  change: () => Promise<void>,
  rename?: Rename,
): Promise<void> {
  // Serialize changes, so that each one's diff contains only its own edits.
  const done = lastChange.then(() => tryChange(host, change, rename));
  lastChange = done.catch(() => {});
  return done;
}

async function tryChange(host: FirewallHost, change: () => Promise<void>, rename?: Rename): Promise<void> {
  const found = stateFile.read(folderOf(host));
  const state = await begin(host, found, rename);
  const earlier = found ? found.changes : [];
  const save = (changes: TrialState['changes']) => writeState(host, { ...state, changes });
  const before = documentsOf(host);
  try {
    await change();
  } catch (error) {
    if (found) await writeState(host, { ...state, changes: earlier, renames: found.renames });
    else end(host);
    throw error;
  }
  const after = documentsOf(host);
  const own = Object.entries(after).map(([path, text]) => ({
    path,
    before: before[path] ?? null,
    after: text,
  }));
  // If the earlier changes are unknown, leave `changes` unset so that a revert restores the documents in
  // full.
  if (earlier) await save([...earlier, ...own.filter((diff) => diff.before !== diff.after)]);
}

/**
 * Waits for a running trial to end. Call this before making a change outside the trial, because reverting the
 * trial could undo that change. For a local caller, who needs no trial, the running trial is ended
 * immediately.
 */
export async function waitForFirewallTrialEnd(host: TrialHost, isLocal: boolean): Promise<void> {
  if (isLocal) return end(host);
  const timeoutMs = (firewallTrialSeconds + graceSeconds) * 1000;
  await waitUntil(() => !stateFile.read(folderOf(host)), { intervalMs: 200, timeoutMs });
}

const documentsOf = ({ store, settings }: FirewallHost): Documents =>
  Object.fromEntries(
    [clusterFirewall, nodeFirewall(settings.node)].map((path) => [path, store.get(path)?.text ?? null]),
  );

const writeState = (host: TrialHost, state: TrialState): Promise<void> =>
  stateFile.write(folderOf(host), state);

async function begin(
  host: FirewallHost,
  found: TrialState | undefined,
  rename?: Rename,
): Promise<TrialState> {
  const folder = folderOf(host);
  const files = filesOf(folder);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  rmSync(files.reverted, { force: true });
  if (!found) await writeFileAtomic(files.rules, loadedRules(host.paths));
  const documents = found?.documents ?? documentsOf(host);
  const renames = [...(found?.renames ?? []), ...(rename ? [rename] : [])];
  const state: TrialState = { boot: bootId(), deadline: uptime() + firewallTrialSeconds, documents, renames };
  await writeState(host, state);
  const script = installedPath('network-trial.js');
  launch(process.execPath, [script, '--firewall', folder], { env: process.env });
  return state;
}

/**
 * Returns the time in ms until the revert, or undefined if no trial is running. Returns 0 after a reboot,
 * because the caller can no longer confirm.
 */
export function firewallTrialRemainingMs(host: TrialHost): number | undefined {
  const state = stateFile.read(folderOf(host));
  if (!state) return undefined;
  return state.boot === bootId() ? Math.max(0, (state.deadline - uptime()) * 1000) : 0;
}

/**
 * Confirms the trial. `connectedAt` is passed to `assertNewConnection`, whose errors propagate. Throws
 * 'conflict' if the changes were already reverted.
 */
export async function confirmFirewallTrial(
  host: FirewallHost,
  connectedAt: number | undefined,
): Promise<void> {
  // Past the deadline, the previous rules may already be loaded even though the documents have not been
  // reverted yet.
  if (firewallTrialRemainingMs(host) === 0) await revertFirewallTrial(host);
  assertNotReverted(host);
  if (!stateFile.read(folderOf(host))) return;
  await assertNewConnection(host, connectedAt);
  // The trial may have expired during the check.
  assertNotReverted(host);
  end(host);
}

function assertNotReverted(host: TrialHost): void {
  if (!existsSync(filesOf(folderOf(host)).reverted)) return;
  throw new RyokanError(
    'conflict',
    msg`[firewall.changeReverted] the change was reverted, because the node could not be reached over a new connection with the new firewall rules`,
  );
}

/** Reverts the trial's changes if its deadline has passed. Otherwise does nothing. */
export async function revertFirewallTrial(host: FirewallHost): Promise<void> {
  const state = stateFile.read(folderOf(host));
  if (!state || firewallTrialRemainingMs(host) !== 0) return;
  const current = documentsOf(host);
  const writes = Object.entries(state.documents)
    .map(([path, before]) => {
      const rest = withoutChanges(current[path] ?? null, path, state);
      return { path, text: rest === undefined ? before : rest };
    })
    .filter(({ path, text }) => (current[path] ?? null) !== text);
  const references = revertedReferences(host.store, state.renames ?? []).filter(
    ({ path }) => !(path in current),
  );
  const conditions = references.map(({ path }) => ({ path, revision: host.store.get(path)?.revision ?? 0 }));
  if (writes.length > 0)
    await host.store.commit(conditions, [...writes, ...references], { author: 'firewall trial' });
  await writeFileAtomic(filesOf(folderOf(host)).reverted, '');
  end(host);
}

/** Returns the document with the trial's changes reverted, or undefined if it has to be restored in full. */
function withoutChanges(
  current: string | null,
  path: string,
  { changes }: TrialState,
): string | null | undefined {
  const own = changes?.filter((change) => change.path === path).reverse();
  return own?.reduce<string | null | undefined>(
    (text, change) => (text === undefined ? undefined : revertDocumentChange(text, change)),
    current,
  );
}

const end = (host: TrialHost): void => rmSync(filesOf(folderOf(host)).state, { force: true });

/** Runs in a separate process and loads the previous ruleset if the daemon does not end the trial in time. */
export async function guardFirewallTrial(folder: string): Promise<void> {
  const files = filesOf(folder);
  if (claimPidFile(files.pid)) return;
  try {
    const outcome = () => {
      const state = stateFile.read(folder);
      return state ? uptime() > state.deadline + graceSeconds && 'expired' : 'ended';
    };
    if ((await waitUntil(outcome, { intervalMs: 500 })) === 'expired') await run('nft', ['-f', files.rules]);
  } finally {
    releasePidFile(files.pid);
  }
}
