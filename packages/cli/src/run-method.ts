/** Calls an API method with the parsed parameters and prints the response. */

import { resolve } from 'node:path';
import { parseLocalTime } from '@ryokan/api/methods/node/local-time.ts';
import { bitLockerWarning } from '@ryokan/api/methods/qemu/windows-advice.ts';
import { assertRequiredParams, type ParamValues, type ParsedArguments } from './arguments.ts';
import type { CommandSpec } from './command.ts';
import { acceptsGuestName, commandOf } from './command.ts';
import { certificateParams } from './commands/certificate-params.ts';
import { findGuest } from './commands/everyday/find-guest.ts';
import { printHaAdvice } from './commands/ha-advice.ts';
import { assertMoveNotBlocked } from './commands/ha-commands.ts';
import { promptForJoin } from './commands/join-prompts.ts';
import { printNotes } from './commands/notes.ts';
import { confirmConsequences } from './commands/operations/consequences.ts';
import { confirmQuorumLoss } from './commands/operations/quorum-warning.ts';
import { adviseToStoreRecoveryKey, askToStoreRecoveryKey } from './commands/operations/recovery-key.ts';
import { exitCode, LocalError, UsageError } from './errors.ts';
import type { CliMethod } from './manifest.ts';
import type { Presenter } from './output/presenter.ts';
import { presenterOf } from './output/presenters.ts';
import { isRecord, machineReadableText, resultText } from './output/render.ts';
import type { Session } from './session.ts';
import { followAndReport, upidNode } from './task-follow.ts';
import { throughPipe } from './volume-stream.ts';

/**
 * Runs an API method as a command and returns the exit code. `parsed` must have been parsed against
 * `commandOf(method)`.
 */
export async function runMethod(
  session: Session,
  method: CliMethod,
  parsed: ParsedArguments,
): Promise<number> {
  const spec = commandOf(session.manifest, method);
  assertRequiredParams(spec, parsed);
  const params = await readParams(session, spec, parsed);
  if (acceptsGuestName(spec)) await resolveGuest(session, params);
  fillImplied(session, spec, params);
  const { path, rest } = fillPath(method.path, params, spec.words);
  if (spec.words === 'vzdump' && rest.stdout === '1') return backUpToStdout(session, params, path, rest);
  const keyWarning = await askToStoreRecoveryKey(session, rest);
  if (spec.words === 'qm enroll-efi-keys' && rest['dry-run'] !== '1') await confirmEnrollment(session);
  await confirmQuorumLoss(session, method, params);
  await confirmConsequences(session, method, path, rest);
  // Another node may run a release without this parameter.
  if (spec.words === 'pct df' && session.output.format === 'text' && params.node === session.localNode)
    rest.measure ??= '1';
  const response = await session.api.call(method.verb, path, rest);
  const { data } = response;
  printNotes(session, response);
  if (keyWarning) session.system.err(`WARN: ${keyWarning}\n`);
  if (spec.words === 'ha-manager add') await printHaAdvice(session, params);
  if (method.command?.startsWith('ha-manager ')) assertMoveNotBlocked(data);
  const code = await showResponse(session, method, data, presenterOf(method.command ?? ''), params);
  if (spec.words === 'vzdump recovery-key') adviseToStoreRecoveryKey(session, data);
  const hasBlockers = spec.words === 'pveceph plan' && isRecord(data) && !data.ready;
  return hasBlockers ? exitCode.refused : code;
}

/** Accepts a name as `vmid`, and defaults to the guest's node. */
async function resolveGuest(session: Session, params: ParamValues): Promise<void> {
  const { vmid, node } = await findGuest(session, String(params.vmid));
  params.vmid = String(vmid);
  params.node ??= node;
}

/** Asks only a user at a terminal. A script gets the warning in the task log. */
async function confirmEnrollment({ system }: Session): Promise<void> {
  if (!system.askLine || !system.stdoutIsTerminal) return;
  const answer = await system.askLine(`${bitLockerWarning}\nEnroll the certificates (yes/no)? `);
  if (!/^y(es)?$/i.test(answer.trim())) throw new LocalError('the EFI disk was not changed');
}

/** Implements `vzdump --stdout`. The task writes the archive to a FIFO, and its log goes to stderr. */
function backUpToStdout(
  session: Session,
  { node }: ParamValues,
  path: string,
  params: ParamValues,
): Promise<number> {
  if (session.system.stdoutIsTerminal || node !== session.localNode)
    throw new UsageError(
      '--stdout needs a guest of this node, and a file or pipe as standard output',
      'vzdump',
    );
  return throughPipe('export', async (pipe) => {
    const { data } = await session.api.call('POST', path, { ...params, pipe });
    return followAndReport(session, String(data), session.output.quiet ? () => {} : session.system.err);
  });
}

/** Returns the final request parameters, after prompting for secrets and reading SSH key files. */
export async function readParams(
  session: Session,
  spec: CommandSpec,
  parsed: ParsedArguments,
): Promise<ParamValues> {
  const params: ParamValues = { ...parsed.params };
  for (const name of parsed.prompts) params[name] = await session.system.askSecret(`${name}: `);
  if (['pvecm add', 'pvecm join-check'].includes(spec.words))
    Object.assign(params, await promptForJoin(session.system, params));
  Object.assign(params, await certificateParams(session, spec.words, params));
  for (const name of pathParams[spec.words] ?? []) {
    const value = params[name];
    // The node does not know the current directory. A colon marks a volume ID.
    if (typeof value === 'string' && !['', '-'].includes(value) && !/^[^/]+:/.test(value))
      params[name] = resolve(value);
  }
  if (
    ['pveum quota set', 'pveum pool provision', 'ryokan class delegate'].includes(spec.words) &&
    typeof params.end === 'string'
  )
    params.end = readEndDate(spec, params.end);
  if (
    ['ryokan standby failover', 'ryokan standby rehearse'].includes(spec.words) &&
    typeof params.time === 'string'
  )
    params.time = readEndDate(spec, params.time, 'time');
  const keys = params.sshkeys;
  // The API expects percent-encoded keys, but users pass the path of a key file.
  if (typeof keys === 'string' && spec.params.sshkeys?.format === 'urlencoded') {
    const text = session.system.readText(keys);
    if (text !== undefined) params.sshkeys = encodeURIComponent(text.trim());
    else if (keys.includes('/') || isFileName(keys))
      throw new UsageError(`--sshkeys: cannot read ${keys}`, spec.words);
  }
  const storageKeys = ['pvesm add', 'pvesm set'].includes(spec.words) ? storageKeyParams : [];
  const certificates = spec.words === 'ryokan registry set' ? ['ca'] : [];
  for (const name of ['ssh-public-keys', ...storageKeys, ...certificates]) {
    const value = params[name];
    if (typeof value === 'string') params[name] = readKey(session, spec, name, value);
  }
  return params;
}

/** An SSH key has a space after its type, which may be percent-encoded. */
const isFileName = (value: string): boolean => /^[^\s%]{1,255}$/.test(value);

/** Returns seconds since the epoch. A date without a time includes that whole day. */
export function readEndDate({ words }: CommandSpec, text: string, option = 'end'): string {
  if (/^\d+$/.test(text)) return text;
  const seconds = parseLocalTime(text.includes(':') ? text : `${text} 23:59:59`);
  if (seconds === undefined)
    throw new UsageError(
      `--${option}: '${text}' is not a date such as 2027-03-31 or '2027-03-31 18:00'`,
      words,
    );
  return String(seconds);
}

const pathParams: Readonly<Record<string, readonly string[]>> = {
  vzdump: ['dumpdir', 'tmpdir', 'script'],
  'pct create': ['ostemplate'],
};

const storageKeyParams = ['keyring', 'encryption-key', 'master-pubkey'];

/** Returns a key that is given inline or, as in Proxmox VE, as the path of a file. */
function readKey({ system }: Session, { words }: CommandSpec, name: string, value: string): string {
  if (name === 'encryption-key' && value === 'autogen') return value;
  const text = system.readText(value);
  // The node stores any string as a keyring. A real one has `key =`, or the Base64 padding of a bare key.
  const isPath =
    value.startsWith('/') ||
    (name === 'ssh-public-keys' && isFileName(value)) ||
    (name === 'keyring' && !value.includes('='));
  // The value is not repeated, because it may be the secret itself.
  if (text === undefined && isPath)
    throw new UsageError(`--${name}: expected a key, or the path of an existing file`, words);
  const key = text ?? value;
  if (key.trim() === '' && storageKeyParams.includes(name))
    throw new UsageError(`--${name}: the key is empty`, words);
  return key;
}

const daemonIdParams: Readonly<Record<string, string>> = {
  'pveceph mon create': 'monid',
  'pveceph mgr create': 'id',
  'pveceph mds create': 'name',
};

/**
 * Fills in omitted parameters: `node` defaults to the local node, and `storage` is taken from the volume ID.
 */
function fillImplied(session: Session, spec: CommandSpec, params: ParamValues): void {
  if (spec.implied.includes('node') && (params.node === undefined || params.node === 'localhost')) {
    params.node = session.localNode;
  }
  // The ID of a new Ceph daemon is part of the path, and defaults to the name of its node.
  const daemonId = daemonIdParams[spec.words];
  if (daemonId) params[daemonId] ??= params.node ?? session.localNode;
  // The name is part of the path, so the server cannot apply its default.
  if (spec.words === 'pveceph fs create') params.name ??= 'cephfs';
  if (spec.implied.includes('storage') && params.storage === undefined) {
    const colon = typeof params.volume === 'string' ? params.volume.indexOf(':') : -1;
    if (colon < 1) {
      throw new UsageError(
        `'${String(params.volume)}' is no volume id: write <storage>:<name>, or give --storage`,
        spec.words,
      );
    }
    params.storage = (params.volume as string).slice(0, colon);
  }
}

/**
 * Substitutes parameters into a path template. `rest` holds the remaining parameters for the query string or
 * form body.
 */
export function fillPath(
  template: string,
  params: ParamValues,
  words: string,
): { path: string; rest: ParamValues } {
  const rest = { ...params };
  const path = template.replace(/\{([^}]+)\}/g, (_, name: string) => {
    const value = params[name];
    if (typeof value !== 'string' || value === '') throw new UsageError(`<${name}> must not be empty`, words);
    delete rest[name];
    return encodeURIComponent(value);
  });
  return { path, rest };
}

/** Follows the task if the method started one, and otherwise prints the result. Returns the exit code. */
export async function showResponse(
  session: Session,
  method: CliMethod,
  response: unknown,
  presenter: Presenter | undefined,
  params: ParamValues,
): Promise<number> {
  const { system, output, rawOptions: given } = session;
  const data = applyLimit(response, method, output.limit);
  if (method.task && upidNode(data) !== undefined && given.detach !== '1') {
    return followTaskOf(session, data as string, method.command === undefined);
  }
  if (output.quiet) return exitCode.ok;
  const machine = await machineReadableText(data, output.format);
  if (machine !== undefined) {
    // A write that returns null prints nothing, in any output format.
    if (method.verb === 'GET' || data !== null) system.out(machine);
    return exitCode.ok;
  }
  const text =
    presenter?.(data, { session, params, method }) ?? resultText(data, method.result, method.columns, output);
  if (text !== '') system.out(text);
  // Scripts count the lines, so only a terminal gets a notice.
  else if (
    system.stdoutIsTerminal &&
    method.verb === 'GET' &&
    Array.isArray(response) &&
    response.length === 0
  )
    system.err(`${method.ifEmpty ?? 'No entries.'}\n`);
  return exitCode.ok;
}

/** Applies `--limit` on the client side if the method has no `limit` parameter. */
function applyLimit(data: unknown, method: CliMethod, limit: number | undefined): unknown {
  return limit === undefined || !Array.isArray(data) || 'limit' in method.params
    ? data
    : data.slice(0, limit);
}

/**
 * Follows a task. The log goes to stdout in text format, and to stderr with JSON or YAML so that stdout
 * contains only the result.
 */
async function followTaskOf(session: Session, upid: string, printUpid: boolean): Promise<number> {
  const { system, output } = session;
  const isText = output.format === 'text';
  const write = output.quiet ? () => {} : isText ? system.out : system.err;
  const code = await followAndReport(session, upid, write);
  if (output.quiet) return code;
  const machine = await machineReadableText(upid, output.format);
  if (machine !== undefined) system.out(machine);
  else if (printUpid) system.out(`${upid}\n`);
  return code;
}
