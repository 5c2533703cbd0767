/** The record of a cluster update. It is in the config store, so that every node can show and resume the update. */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { clusterUpdateStatus } from '@ryokan/api/methods/cluster/cluster-update.ts';
import {
  msg,
  type TextsByProperty,
  textFromWire,
  textIn,
  type WireText,
  withTexts,
} from '@ryokan/api/text.ts';
import { catalog } from '../../../config-store/catalog/catalog.ts';
import { type ConfigStore, update } from '../../../config-store/store.ts';
import type { GuestIdentity } from '../../../guests/core/identity.ts';

type Status = ResultOf<typeof clusterUpdateStatus>;
export type Step = Status['nodes'][number]['step'];
export type GuestMove = Status['nodes'][number]['guests'][number];

/** The identity is undefined if the guest had no config when the move was recorded. */
export type RecordedMove = GuestMove & { readonly identity?: GuestIdentity | undefined };

export interface RunOptions {
  readonly nodes?: string | undefined;
  readonly reboot?: 'auto' | 'always' | 'never' | undefined;
  readonly 'shutdown-guests'?: boolean | undefined;
  readonly 'allow-removals'?: boolean | undefined;
}

export interface NodeProgress {
  readonly node: string;
  step: Step;
  /** Identifies the updates to install. */
  digest: string;
  /** Guests to bring back. Each is recorded before it leaves. */
  guests: RecordedMove[];
  /** Whether the update has enabled maintenance mode, and must therefore disable it. */
  maintenance?: boolean;
  /** What the node had before the update, and must have afterwards. */
  expected?: {
    readonly storages: readonly string[];
    readonly interfaces: readonly string[];
    readonly connected?: readonly string[];
    /** Ceph daemons that were already down, and need not return. */
    readonly cephDown: readonly string[];
  };
  installTask?: string | undefined;
  /** The boot that was asked to end, and when. */
  reboot?: { readonly bootId: string; readonly time: number } | undefined;
  rebooted?: boolean;
  /** `expected`: the reboot starts a new kernel on trial. `failed`: the update has stopped because of that trial. */
  kernelTrial?: 'expected' | 'failed' | undefined;
  /** Whether other nodes have refreshed their package lists since this node's installation. */
  hasOlderLists?: boolean;
  /** Packages that apt keeps back on the node. */
  held?: string[] | undefined;
}

/** Times are in seconds since the epoch. A newer release must be able to resume this record. */
export interface UpdateRun {
  state: Exclude<Status['state'], 'none'>;
  coordinator: string;
  /** The only task that may change a running update. */
  upid: string;
  user: string;
  options: RunOptions;
  readonly starttime: number;
  updated: number;
  /** Whether the nodes have downloaded their updates. */
  isPrepared: boolean;
  /** Number of tasks that have taken over since the last finished step. */
  takeovers: number;
  failure?: { readonly error: string; readonly texts?: TextsByProperty } | undefined;
  /** The warnings of all tasks of this update, for the status and the final notification. */
  warnings?: readonly string[];
  /** The translatable form of the warnings, by their English text. */
  warningTexts?: Readonly<Record<string, WireText>>;
  readonly nodes: NodeProgress[];
}

const runDocument = catalog.clusterUpdate.as<UpdateRun>(
  () =>
    msg`[updates.recordDamaged] the record of the cluster update is damaged. Run 'ryokan cluster update cancel'`,
);

export const nowSeconds = (): number => Math.floor(Date.now() / 1000);

export const readRun = (store: Pick<ConfigStore, 'get'>): UpdateRun | undefined => runDocument.read(store);

export const isUnfinished = (run: UpdateRun | undefined): run is UpdateRun =>
  run !== undefined && run.state !== 'done' && run.state !== 'canceled';

export const currentNode = (run: UpdateRun): NodeProgress | undefined =>
  run.nodes.find(({ step }) => step !== 'done');

/** Replaces the record atomically. `edit` may run more than once, and may throw to leave the record as it is. */
export async function changeRun(
  store: ConfigStore,
  author: string,
  edit: (run: UpdateRun | undefined) => UpdateRun,
): Promise<void> {
  await runDocument.update(store, [], (run) => ({ ...edit(run), updated: nowSeconds() }), { author });
}

export function requireUnfinished(run: UpdateRun | undefined): UpdateRun {
  if (isUnfinished(run)) return run;
  throw new RyokanError('state', msg`[updates.noRun] there is no unfinished cluster update`);
}

export function assertNoUnfinishedRun(run: UpdateRun | undefined): void {
  if (!isUnfinished(run)) return;
  throw new RyokanError(
    'state',
    msg`[updates.runExists] another cluster update is unfinished. See 'ryokan cluster update status', then resume or cancel it`,
  );
}

/** The coordinator's task notices the cancellation at its next poll. */
export async function cancelRun(store: ConfigStore, author: string): Promise<void> {
  try {
    readRun(store);
  } catch {
    await update(store, runDocument.path(), () => null, { author });
    return;
  }
  await changeRun(store, author, (run) => ({ ...requireUnfinished(run), state: 'canceled' }));
}

export function statusOf(run: UpdateRun | undefined): Status {
  if (!run) return { state: 'none', nodes: [] };
  const { state, coordinator, upid, user, starttime, updated, failure } = run;
  const nodes = run.nodes.map(
    ({ node, step, guests, rebooted, maintenance, held }): Status['nodes'][number] => {
      return {
        node,
        step,
        guests: guests.map(({ identity: _identity, ...move }) => move),
        rebooted: rebooted ? 1 : 0,
        maintenance: maintenance ? 1 : 0,
        ...(held?.length ? { held } : {}),
      };
    },
  );
  const texts = withTexts({
    error: failure && textIn(failure, 'error'),
    warnings: run.warnings?.map((text) => textFromWire(run.warningTexts?.[text]) ?? text),
  });
  return { state, coordinator, upid, user, starttime, updated, ...texts, nodes };
}
