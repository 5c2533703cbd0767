/**
 * Changes of the rules of nodes on trial. Before the first one, the documents are put aside; unless the caller confirms over a
 * connection that is newer than the rules, the changes are taken back; what other nodes have changed meanwhile stays. The daemon does
 * that (watch.ts), at its next start if need be. Where it has been killed, a process of its own loads the rules of before, so that the
 * node can be reached.
 */
import { spawn } from 'node:child_process';
import { existsSync, mkdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { RyokanError } from '@ryokan/api/errors.ts';
import { msg } from '@ryokan/api/text.ts';
import { readTextIfPresent, writeFileAtomic } from '../../host/files.ts';
import { run } from '../../host/process/exec.ts';
import { claimPidFile, releasePidFile } from '../../host/process/pidfile.ts';
import { uptime } from '../../host/process/procfs.ts';
import { bootId } from '../host/trial/state.ts';
import { demandNewConnection } from '../new-connection.ts';
import { clusterFirewall, nodeFirewall } from './documents.ts';
import { type FirewallHost, loadedRules } from './guard.ts';
import { type DocumentChange, takeBack } from './revert.ts';

/** From the last change on. */
export const firewallTrialSeconds = 30;
/** Seconds that the daemon has for the revert before it counts as dead. */
const grace = 5;

interface TrialState {
  readonly boot: string;
  /** Seconds since boot. */
  readonly deadline: number;
  /** As they were before. */
  readonly documents: Documents;
  /** The changes on trial, oldest first. Missing while one is being made: where the daemon was killed then, nobody knows it. */
  readonly changes?: readonly DocumentChange[];
}

/** Texts by path; null: there is none. */
type Documents = Readonly<Record<string, string | null>>;

type TrialHost = { readonly paths: Pick<FirewallHost['paths'], 'root'> };

const folderOf = ({ paths }: TrialHost): string => join(paths.root, 'firewall-trial');
const filesOf = (folder: string) => ({
  state: join(folder, 'state.json'),
  rules: join(folder, 'ruleset.nft'),
  pid: join(folder, 'pid'),
  /** Present when the last trial has ended so. */
  reverted: join(folder, 'reverted'),
});

function readState(folder: string): TrialState | undefined {
  const text = readTextIfPresent(filesOf(folder).state);
  return text === undefined ? undefined : (JSON.parse(text) as TrialState);
}

let lastChange: Promise<void> = Promise.resolve();

/**
 * Makes a change on trial: the first one puts the documents aside, the others give more time. Rejects with what `change` throws, and
 * then nothing more is on trial than before.
 */
export function tryFirewall(host: FirewallHost, change: () => Promise<void>): Promise<void> {
  // In turn, so that each knows what it has changed.
  const done = lastChange.then(() => tryChange(host, change));
  lastChange = done.catch(() => {});
  return done;
}

async function tryChange(host: FirewallHost, change: () => Promise<void>): Promise<void> {
  const found = readState(folderOf(host));
  const state = await begin(host, found);
  const earlier = found ? found.changes : [];
  const save = (changes: TrialState['changes']) => writeState(host, { ...state, changes });
  const before = documentsOf(host);
  try {
    await change();
  } catch (error) {
    if (found) await save(earlier);
    else end(host);
    throw error;
  }
  const after = documentsOf(host);
  const own = Object.entries(after).map(([path, text]) => ({
    path,
    before: before[path] ?? null,
    after: text,
  }));
  // Without the earlier ones, the documents come back as a whole.
  if (earlier) await save([...earlier, ...own.filter((one) => one.before !== one.after)]);
}

/**
 * For a change that is not on trial: a revert would take it along, so it waits for the end of a trial. Somebody at the node itself
 * needs none, and ends it.
 */
export async function awaitTrialEnd(host: TrialHost, isLocal: boolean): Promise<void> {
  if (isLocal) return end(host);
  const latest = Date.now() + (firewallTrialSeconds + grace) * 1000;
  while (readState(folderOf(host)) && Date.now() < latest) await sleep(200);
}

const documentsOf = ({ store, settings }: FirewallHost): Documents =>
  Object.fromEntries(
    [clusterFirewall, nodeFirewall(settings.node)].map((path) => [path, store.get(path)?.text ?? null]),
  );

const writeState = (host: TrialHost, state: TrialState): Promise<void> =>
  writeFileAtomic(filesOf(folderOf(host)).state, JSON.stringify(state), { mode: 0o600 });

async function begin(host: FirewallHost, found: TrialState | undefined): Promise<TrialState> {
  const folder = folderOf(host);
  const files = filesOf(folder);
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  rmSync(files.reverted, { force: true });
  if (!found) await writeFileAtomic(files.rules, loadedRules(host.paths));
  const documents = found?.documents ?? documentsOf(host);
  const state: TrialState = { boot: bootId(), deadline: uptime() + firewallTrialSeconds, documents };
  await writeState(host, state);
  const script = fileURLToPath(new URL('./network-trial.js', import.meta.url));
  const child = spawn(process.execPath, [script, '--firewall', folder], {
    cwd: '/',
    detached: true,
    stdio: 'ignore',
  });
  child.on('error', () => {});
  child.unref();
  return state;
}

/** Milliseconds until the revert; undefined without a trial. After a boot nobody is there any more who could confirm. */
export function firewallTrialRest(host: TrialHost): number | undefined {
  const state = readState(folderOf(host));
  if (!state) return undefined;
  return state.boot === bootId() ? Math.max(0, (state.deadline - uptime()) * 1000) : 0;
}

/**
 * Keeps the changes. `connectedAt` is that of `demandNewConnection`, and so are the errors; 'conflict' when the changes are gone
 * already.
 */
export async function keepFirewallTrial(host: FirewallHost, connectedAt: number | undefined): Promise<void> {
  // After the time is over, the rules of before may be in effect already while the documents are not reverted yet.
  if (firewallTrialRest(host) === 0) await revertFirewallTrial(host);
  demandNotReverted(host);
  if (!readState(folderOf(host))) return;
  await demandNewConnection(host, connectedAt);
  // Its time may have ended meanwhile.
  demandNotReverted(host);
  end(host);
}

function demandNotReverted(host: TrialHost): void {
  if (!existsSync(filesOf(folderOf(host)).reverted)) return;
  throw new RyokanError(
    'conflict',
    msg(
      'firewall.changeReverted',
    )`The change was reverted, because the node could not be reached over a new connection with the new firewall rules.`,
  );
}

/** Takes the changes back when the time for the confirmation is over; else does nothing. */
export async function revertFirewallTrial(host: FirewallHost): Promise<void> {
  const state = readState(folderOf(host));
  if (!state || firewallTrialRest(host) !== 0) return;
  const current = documentsOf(host);
  const writes = Object.entries(state.documents)
    .map(([path, before]) => {
      const rest = withoutChanges(current[path] ?? null, path, state);
      return { path, text: rest === undefined ? before : rest };
    })
    .filter(({ path, text }) => (current[path] ?? null) !== text);
  if (writes.length > 0) await host.store.commit([], writes, { author: 'firewall trial' });
  await writeFileAtomic(filesOf(folderOf(host)).reverted, '');
  end(host);
}

/** Undefined where the document has to come back as a whole. */
function withoutChanges(
  current: string | null,
  path: string,
  { changes }: TrialState,
): string | null | undefined {
  const own = changes?.filter((change) => change.path === path).reverse();
  return own?.reduce<string | null | undefined>(
    (text, change) => (text === undefined ? undefined : takeBack(text, change)),
    current,
  );
}

const end = (host: TrialHost): void => rmSync(filesOf(folderOf(host)).state, { force: true });

/** The process beside the daemon: loads the rules of before when nobody has ended the trial in time. */
export async function guardFirewallTrial(folder: string): Promise<void> {
  const files = filesOf(folder);
  if (claimPidFile(files.pid)) return;
  try {
    for (let state = readState(folder); state; state = readState(folder)) {
      if (uptime() > state.deadline + grace) return void (await run('nft', ['-f', files.rules]));
      await sleep(500);
    }
  } finally {
    releasePidFile(files.pid);
  }
}
