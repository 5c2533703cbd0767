/**
 * Implements `dry-run=1` for mutating methods. The call runs as far as it can without side effects, and the
 * response reports what would change, what blocks the call and which privileges it needs.
 *
 * This is the only module that runs handler code for a dry run. It runs a task's `check`, any `plan`, and the
 * handlers of methods declared with `dryRun: 'documents'`, all with the config store in dry-run mode.
 */

import { showValue } from '@ryokan/api/check-value.ts';
import type { ConsequenceReport } from '@ryokan/api/dry-run/consequences.ts';
import { type ErrorBody, errorBody } from '@ryokan/api/error-body.ts';
import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import type { Method } from '@ryokan/api/method.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { looksSecret, mask } from '@ryokan/api/secrets/secrets.ts';
import { msg } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { readUserConfig } from '../access/access-documents.ts';
import { catalog } from '../config-store/catalog/catalog.ts';
import { usedGuestIdsPath } from '../config-store/documents/used-guest-ids.ts';
import { type DocumentChange, runDryRun, type StoreDryRunResult } from '../config-store/dry-run.ts';
import { maskConfigLine } from '../guests/core/config/config-secrets.ts';
import { parseGuestPath } from '../guests/core/guest-store.ts';
import { guestName } from '../guests/guest-name.ts';
import type { Services } from '../node/services.ts';
import { changedLines } from '../util/line-diff.ts';
import { authorize } from './authorize.ts';
import { documentConsequences } from './consequences/documents.ts';
import { visibleConsequences } from './consequences/visible.ts';
import { assertLocalNode, type Call, type Entry } from './handler-table.ts';
import { readableLines, visibleRules } from './policy/readable-lines.ts';

const parameter = 'dry-run';
const nothing: StoreDryRunResult = { changes: [], effects: [], consequences: [] };

export interface DryRunReport extends ConsequenceReport {
  readonly 'dry-run': 1;
  /** ID of the operation. `task` is the type of task that it would start. */
  readonly operation: string;
  readonly task?: string;
  /**
   * 1 if the call would be accepted. A task can still fail later on errors that only appear while it runs.
   */
  readonly accepted: 0 | 1;
  /** Privilege checks in the order they were made, up to the first missing privilege. */
  readonly needs: readonly PrivilegeCheck[];
  readonly changes: readonly ShownChange[];
  /**
   * Side effects other than config changes, one sentence each. Falls back to the method's description if no
   * details are available.
   */
  readonly effects: readonly string[];
  /**
   * 1 if `changes` and `effects` list everything that would happen, or 0 if the operation has effects that
   * cannot be predicted.
   */
  readonly complete: 0 | 1;
}

interface PrivilegeCheck {
  readonly path: string;
  readonly privileges: readonly Privilege[];
  /** 1 if any one of the privileges is sufficient. */
  readonly any?: 1;
  readonly held: 0 | 1;
}

interface ShownChange {
  readonly document: string;
  readonly change: 'create' | 'modify' | 'delete';
  /**
   * Removed (`-`) and added (`+`) lines that the caller may read. Omitted for documents that contain secrets.
   */
  readonly diff?: readonly string[];
  /** Number of lines omitted because the caller may not read them. */
  readonly hidden?: number;
}

/**
 * Removes `dry-run` from the parameters of a mutating method and returns whether a dry run was requested.
 * Leaves the parameter in place if the method declares its own `dry-run`.
 */
export function takeDryRun(method: Method, raw: Record<string, unknown>): boolean {
  if (method.verb === 'GET' || parameter in method.params.properties || !(parameter in raw)) return false;
  const value = raw[parameter];
  delete raw[parameter];
  if (value === true || value === 1 || value === '1') return true;
  if (value === false || value === 0 || value === '0') return false;
  throw new ParameterError({
    [parameter]: msg`[parameter.notBoolean] type check ('boolean') failed - got '${showValue(value)}'`,
  });
}

/**
 * Simulates a call and returns the report. A RyokanError is reported in `blocked`. Any other error is a
 * server fault and is rethrown.
 */
export async function dryRun(
  services: Services,
  entry: Entry,
  raw: Readonly<Record<string, unknown>>,
  call: Call,
): Promise<DryRunReport> {
  const { method } = entry;
  const { caller, needs } = recordPrivilegeChecks(call);
  const blocked: ErrorBody[] = [];
  const block = (error: unknown) => {
    if (!(error instanceof RyokanError)) throw error;
    blocked.push(blockingError(error));
  };
  let outcome = nothing;
  try {
    if (method.transport === 'upload')
      throw new RyokanError('unsupported', msg`[api.noDryRunOfUpload] uploads do not support dry-run`);
    authorize(method.permission, raw, caller, services.access);
    const params = requireValid(method.params, raw, method.openParams === true) as Record<string, unknown>;
    assertLocalNode(method, params, services.settings.node);
    outcome = await runDryRun(services.store, () => dryRunEntry(entry, params, caller).catch(block));
  } catch (error) {
    block(error);
  }
  const accepted = blocked.length === 0;
  // The dependents that were found before a refusal are usually its reason.
  if (!accepted)
    outcome = { ...nothing, consequences: outcome.consequences.filter(({ action }) => action === 'break') };
  const complete = accepted && isComplete(entry);
  return {
    'dry-run': 1,
    operation: method.id,
    ...(method.task ? { task: method.task.type } : {}),
    accepted: accepted ? 1 : 0,
    blocked,
    needs: needs(accepted),
    changes: shownChanges(entry, outcome.changes, (path) =>
      readableLines(path, readUserConfig(services.store), call, outcome.changes.length === 1),
    ),
    effects: accepted && !complete ? [...outcome.effects, describeMethod(method, raw)] : outcome.effects,
    ...visibleConsequences(allConsequences(services, outcome), {
      can: (path, privileges, any) => call.can(path, privileges, any),
      ownVmid: accepted && method.path.includes('{vmid}') ? Number(raw.vmid) : undefined,
      seesRulesOn: (path) => visibleRules(call)(path),
      guestName: (vmid) => guestName(services.store, vmid),
    }),
    complete: complete ? 1 : 0,
  };
}

function allConsequences({ store }: Services, { consequences, changes }: StoreDryRunResult) {
  // The permissions and jobs of a guest come back with it.
  const isTrashed = consequences.some(({ action, kind }) => action === 'trash' && kind === 'guest');
  const derived = documentConsequences(store, changes).map((item) =>
    isTrashed && item.action === 'delete' ? { ...item, action: 'trash' as const } : item,
  );
  return [...consequences, ...derived];
}

export async function dryRunEntry(
  entry: Entry,
  params: Record<string, unknown>,
  caller: Call,
): Promise<void> {
  if (entry.kind === 'task') await entry.handler.check?.(params, caller);
  else if (entry.method.dryRun === 'documents') await entry.handle(params, caller);
  await planOf(entry)?.(params, caller);
}

/**
 * Returns the first sentence of the method's description, followed by the HTTP verb and the resolved path.
 */
function describeMethod({ description, verb, path }: Method, raw: Readonly<Record<string, unknown>>): string {
  const target = path.replace(/\{([^}]+)\}/g, (_, name: string) => String(raw[name]));
  const [sentence = description] = /^.*?[.:](?=\s|$)/s.exec(description) ?? [];
  return `${sentence.slice(0, -1)} (${verb} ${target})`;
}

const planOf = (entry: Entry) => (entry.kind === 'task' ? entry.handler.plan : entry.plan);

const isComplete = (entry: Entry): boolean =>
  (entry.kind === 'call' && entry.method.dryRun === 'documents') || planOf(entry) !== undefined;

function blockingError(error: RyokanError): ErrorBody {
  const body = errorBody(error);
  return { ...body, message: body.message.trimEnd() };
}

/** Wraps the caller to record its privilege checks. `needs` returns the recorded checks. */
function recordPrivilegeChecks(call: Call): { caller: Call; needs: (accepted: boolean) => PrivilegeCheck[] } {
  const checks: PrivilegeCheck[] = [];
  const can = (path: string, privileges: readonly Privilege[], any = false): boolean => {
    const held = call.can(path, privileges, any);
    checks.push({ path, privileges, ...(any ? { any: 1 as const } : {}), held: held ? 1 : 0 });
    return held;
  };
  // The getter of `signal` reads a private field, which a derived object does not have.
  const caller: Call = Object.assign(Object.create(call, { signal: { get: () => call.signal } }), {
    can,
    authorize(path: string, privileges: readonly Privilege[], any = false) {
      if (!can(path, privileges, any)) call.authorize(path, privileges, any);
    },
  });
  // If the call was accepted, omit the failed checks, because other privileges were sufficient.
  return { caller, needs: (accepted) => unique(checks.filter((need) => !accepted || need.held === 1)) };
}

function unique(needs: readonly PrivilegeCheck[]): PrivilegeCheck[] {
  return [...new Map(needs.map((need) => [JSON.stringify(need), need])).values()];
}

/** Documents under priv/ contain private keys and hashes of passwords and token secrets. */
const isSecret = (path: string): boolean => path.startsWith('priv/') || path.includes('/priv/');

/**
 * Converts document changes to diffs. Omits the VMID reservation made by a task's check, because it is part
 * of creating the guest config.
 */
function shownChanges(
  entry: Entry,
  changes: readonly DocumentChange[],
  readable: (path: string) => (line: string) => boolean,
): ShownChange[] {
  return changes
    .filter(({ path }) => entry.kind === 'call' || !path.startsWith('vmlist/'))
    .filter(({ path }) => path !== usedGuestIdsPath && !path.startsWith(catalog.guestUsage.prefix))
    .map(({ path, before, after }) => {
      const change = before === null ? 'create' : after === null ? 'delete' : 'modify';
      if (isSecret(path)) return { document: path, change };
      const lines = changedLines(before ?? '', after ?? '');
      // A new document contains only what the caller supplied, so all of it can be shown.
      const mayRead = before === null ? () => true : readable(path);
      const diff = lines.filter((line) => mayRead(line.slice(1)));
      const hidden = lines.length - diff.length;
      const masked = parseGuestPath(path) ? maskConfigLine : maskOptionLine;
      const shown = diff.map((line) => line.charAt(0) + masked(line.slice(1)));
      return { document: path, change, diff: shown, ...(hidden > 0 ? { hidden } : {}) };
    });
}

/** The keys of other documents have no schema here, so they are judged by their names. */
const maskOptionLine = (line: string): string =>
  line.replace(/^(\t?([\w-]+):? ).*$/, (whole, start, key) => (looksSecret(key) ? start + mask : whole));
