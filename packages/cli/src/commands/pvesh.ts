/** `pvesh` calls any API path from the command line. */

import { nearest } from '@ryokan/api/nearest.ts';
import { assertRequiredParams, type ParsedArguments, parseArguments } from '../arguments.ts';
import { type CommandSpec, commandOf } from '../command.ts';
import { ApiError, exitCode, UsageError } from '../errors.ts';
import { type CliMethod, methodsAt, type PathMatch, paramsOf, pathSegments, type Verb } from '../manifest.ts';
import { isRecord, machineReadableText } from '../output/render.ts';
import { pad } from '../output/width.ts';
import { readParams, showResponse } from '../run-method.ts';
import type { Session } from '../session.ts';
import { printNotes } from './notes.ts';
import { confirmConsequences } from './operations/consequences.ts';

export const pveshVerbs = { get: 'GET', create: 'POST', set: 'PUT', delete: 'DELETE' } as const;
export type PveshVerb = keyof typeof pveshVerbs;

export const isPveshVerb = (word: string): word is PveshVerb => Object.hasOwn(pveshVerbs, word);

/**
 * Returns the command spec for a method on a concrete path. Its options are the method's parameters, except
 * the path parameters.
 */
export function pathSpec(
  session: Pick<Session, 'manifest'>,
  word: string,
  path: string,
  match: PathMatch,
): CommandSpec {
  const spec = commandOf(session.manifest, match.method);
  const inPath = (name: string) => name in match.values;
  return {
    ...spec,
    words: `pvesh ${word} ${path}`,
    args: [],
    params: Object.fromEntries(
      Object.entries(paramsOf(session.manifest, match.method)).filter(([name]) => !inPath(name)),
    ),
    required: (match.method.required ?? []).filter((name) => !inPath(name)),
    implied: [],
  };
}

/** Returns the method for a verb and path. Throws `UsageError` with suggestions if there is none. */
export function methodAt(session: Pick<Session, 'manifest'>, word: PveshVerb, path: string): PathMatch {
  const matches = methodsAt(session.manifest, path);
  const match = matches.find((candidate) => candidate.method.verb === pveshVerbs[word]);
  if (match) return match;
  if (matches.length === 0) {
    const suggestions = nearest(path, templatesNear(session, path), 2);
    const hint = suggestions.length > 0 ? ` Near it: ${suggestions.join(', ')}` : '';
    throw new UsageError(`there is no path '${path}' in the API.${hint}`);
  }
  const others = wordsOf(matches.map((other) => other.method.verb));
  throw new UsageError(`no '${word}' on '${path}'; there is: ${others.join(', ')}`);
}

/**
 * Returns candidates for path suggestions: all templates of the same depth, with placeholders filled in from
 * `path`.
 */
function templatesNear(session: Pick<Session, 'manifest'>, path: string): string[] {
  const segments = pathSegments(path);
  const filled = session.manifest.methods
    .map((method) => pathSegments(method.path))
    .filter((parts) => parts.length === segments.length)
    .map((parts) => `/${parts.map((part, i) => (part.startsWith('{') ? segments[i] : part)).join('/')}`);
  return [...new Set(filled)];
}

function wordsOf(verbs: readonly Verb[]): string[] {
  return (Object.keys(pveshVerbs) as PveshVerb[]).filter((word) => verbs.includes(pveshVerbs[word]));
}

/** Runs `pvesh <verb> <path> --param value`. */
export async function runPvesh(
  session: Session,
  word: PveshVerb,
  path: string,
  parsed: ParsedArguments,
): Promise<number> {
  const match = methodAt(session, word, path);
  const { transport } = match.method;
  if (transport === 'events') throw new UsageError(`'${path}' is a stream: use 'ryokan events'`);
  if (transport === 'websocket')
    throw new UsageError(`'${path}' is a WebSocket: use the Web UI or 'qm terminal'`);
  const spec = pathSpec(session, word, path, match);
  assertRequiredParams(spec, parsed);
  const params = await readParams(session, spec, parsed);
  const target = encodedPath(session, match);
  await confirmConsequences(session, match.method, target, params);
  const response = await session.api.call(match.method.verb, target, params);
  printNotes(session, response);
  // Render the result from its schema, ignoring the output format of the method's own CLI command.
  const { command: _command, columns: _columns, ...rest } = match.method;
  const method = { ...rest, params: match.method.params, result: match.method.result };
  return showResponse(session, method, response.data, undefined, { ...params, ...match.values });
}

/** Implements `--noproxy`. Running the request here instead would change the wrong node. */
export function assertLocalPath(session: Session, path: string): void {
  const [first, node = 'localhost'] = pathSegments(path);
  if (first !== 'nodes' || node === 'localhost' || node === session.localNode) return;
  throw new UsageError(
    `--noproxy forbids forwarding the request to node '${node}'. Omit it, or run the command there`,
  );
}

/** Parses the options that follow the path. */
export function parsePvesh(
  session: Pick<Session, 'manifest'>,
  word: PveshVerb,
  path: string,
  argv: readonly string[],
): ParsedArguments {
  return parseArguments(pathSpec(session, word, path, methodAt(session, word, path)), argv);
}

function encodedPath(session: Session, match: PathMatch): string {
  return match.method.path.replace(/\{([^}]+)\}/g, (_, name: string) => {
    const value = match.values[name] ?? '';
    return encodeURIComponent(name === 'node' && value === 'localhost' ? session.localNode : value);
  });
}

export interface Child {
  readonly name: string;
  /** Flags such as `Dr-cd`, in the order directory, get, set, create, delete. */
  readonly capabilities: string;
}

/**
 * Lists the children of a path. Literal segments come from the registry, and placeholder values are fetched
 * from the API.
 */
export async function childrenOf(session: Session, path: string, signal?: AbortSignal): Promise<Child[]> {
  const segments = pathSegments(path);
  const descendants = session.manifest.methods.filter((method) => isBelow(method, segments));
  const next = new Set(descendants.map((method) => pathSegments(method.path)[segments.length] as string));
  const names = new Set<string>();
  for (const part of next) {
    if (!part.startsWith('{')) names.add(part);
    else for (const name of await listParamValues(session, path, part.slice(1, -1), signal)) names.add(name);
  }
  return [...names]
    .sort()
    .map((name) => ({ name, capabilities: capabilities(session, [...segments, name]) }));
}

/** Returns true if the method's path template is a descendant of `segments`. */
function isBelow(method: CliMethod, segments: readonly string[]): boolean {
  const parts = pathSegments(method.path);
  return (
    parts.length > segments.length &&
    segments.every((segment, i) => parts[i] === segment || parts[i]?.startsWith('{'))
  );
}

/** Alternative property names under which list entries contain the value of a path parameter. */
const paramAliases: Readonly<Record<string, readonly string[]>> = {
  volume: ['volid'],
  userid: ['userid'],
  snapname: ['name'],
};

async function listParamValues(
  session: Session,
  path: string,
  param: string,
  signal?: AbortSignal,
): Promise<string[]> {
  const match = methodsAt(session.manifest, path).find((candidate) => candidate.method.verb === 'GET');
  if (match?.method.result.kind !== 'list') return [];
  const { data } = await session.api.call('GET', encodedPath(session, match), {}, signal ? { signal } : {});
  const keys = [param, ...(paramAliases[param] ?? []), 'id', 'name', 'subdir'];
  return (Array.isArray(data) ? data : []).filter(isRecord).flatMap((row) => {
    const key = keys.find((candidate) => row[candidate] !== undefined);
    return key === undefined ? [] : [String(row[key])];
  });
}

function capabilities(session: Session, segments: readonly string[]): string {
  const verbs = methodsAt(session.manifest, segments.join('/')).map((match) => match.method.verb);
  const isFolder = session.manifest.methods.some((method) => isBelow(method, segments));
  const flag = (verb: Verb, letter: string) => (verbs.includes(verb) ? letter : '-');
  return `${isFolder ? 'D' : '-'}${flag('GET', 'r')}${flag('PUT', 'w')}${flag('POST', 'c')}${flag('DELETE', 'd')}`;
}

/** Runs `pvesh ls <path>`. */
export async function runLs(session: Session, path: string): Promise<number> {
  const { system, output } = session;
  const known = methodsAt(session.manifest, path).length > 0;
  const children = await childrenOf(session, path);
  if (!known && children.length === 0) throw new ApiError(501, `there is no path '${path}' in the API`);
  const rows = output.limit === undefined ? children : children.slice(0, output.limit);
  const machine = await machineReadableText(rows, output.format);
  system.out(machine ?? rows.map((row) => `${pad(row.capabilities, 10)} ${row.name}\n`).join(''));
  return exitCode.ok;
}
