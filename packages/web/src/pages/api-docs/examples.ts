/** Generates copyable examples of an API call for curl, Ryokan's CLI commands and pvesh. */

import { shellWord } from '@ryokan/api/command-line/pvesh-command.ts';
import type { Operation } from './operations.ts';
import type { Row } from './schema-rows.ts';

export interface ExampleContext {
  /** Scheme, host and port of this node, such as `https://192.0.2.1:8006`. */
  readonly origin: string;
  /** Name of an existing node. */
  readonly node: string;
  /** The logged-in user, such as `admin@pve`. */
  readonly user: string;
}

/**
 * Returns an example value for a parameter. Uses a realistic value if one is known, and otherwise the
 * uppercased name as a placeholder.
 */
function exampleValue({ name, schema: given }: Row, context: ExampleContext): string {
  const schema = given.anyOf?.[0] ?? given;
  const byFormat: Readonly<Record<string, string>> = {
    'pve-node': context.node,
    'pve-vmid': '100',
    'pve-storage-id': 'local',
    'pve-userid': 'user@pve',
  };
  const known = byFormat[schema.format ?? ''] ?? schema.default ?? schema.enum?.[0] ?? schema.minimum;
  if (known !== undefined) return String(typeof known === 'boolean' ? Number(known) : known);
  if (schema.type === 'boolean') return '1';
  return schema.type === 'integer' || schema.type === 'number'
    ? '1'
    : name.replace(/\W+/g, '_').toUpperCase();
}

function filledPath(operation: Operation, parameters: readonly Row[], context: ExampleContext): string {
  const values = new Map(parameters.map((row) => [row.name, exampleValue(row, context)]));
  return operation.path.replace(/\{([^}]+)\}/g, (_, name: string) => values.get(name) ?? name.toUpperCase());
}

const requiredParameters = (parameters: readonly Row[]) =>
  parameters.filter((row) => row.required && row.place !== 'path');

/** Returns the curl command, or undefined for WebSocket operations. */
export function curlExample(
  operation: Operation,
  parameters: readonly Row[],
  context: ExampleContext,
): string | undefined {
  if (operation.transport === 'websocket') return undefined;
  const upload = operation.transport === 'upload';
  const given = requiredParameters(parameters)
    // For uploads, `filename` is the file field, which is appended below.
    .filter((row) => !(upload && row.name === 'filename'))
    .map((row) => `${row.name}=${exampleValue(row, context)}`);
  const inQuery = operation.verb === 'GET' || operation.verb === 'DELETE';
  const start = [
    'curl',
    ...(operation.transport === 'events' ? ['-N'] : []),
    ...(inQuery && given.length > 0 ? ['-G'] : []),
    ...(methodIsImplied(operation, upload || given.length > 0) ? [] : [`-X ${operation.verb}`]),
    shellWord(`${context.origin}/api2/json${filledPath(operation, parameters, context)}`),
  ].join(' ');
  return [
    start,
    ...credentials(operation, context).map((option) => `  ${option}`),
    ...given.map((pair) => `  ${upload ? '-F' : '--data-urlencode'} ${shellWord(pair)}`),
    ...(upload ? ['  -F filename=@FILE'] : []),
  ].join(' \\\n');
}

/** Returns whether `-X` can be omitted. curl defaults to GET, or to POST when there is a body. */
function methodIsImplied({ verb }: Operation, hasData: boolean): boolean {
  return verb === 'GET' || (verb === 'POST' && hasData);
}

function credentials({ verb, source }: Operation, context: ExampleContext): string[] {
  if (source.security.length === 0) return [];
  if (source.security.some((scheme) => 'apiToken' in scheme))
    return [`-H ${shellWord(`Authorization: PVEAPIToken=${context.user}!TOKENID=SECRET`)}`];
  return ['-b "PVEAuthCookie=$TICKET"', ...(verb === 'GET' ? [] : ['-H "CSRFPreventionToken: $CSRF"'])];
}

/** Returns the operation's dedicated CLI command, or undefined if it has none. */
export function commandExample(
  operation: Operation,
  parameters: readonly Row[],
  context: ExampleContext,
): string | undefined {
  const cli = operation.source['x-cli'];
  if (!cli) return undefined;
  const args = cli.args ?? [];
  const byName = new Map(parameters.map((row) => [row.name, row]));
  const positional = args.flatMap((name) => {
    const row = byName.get(name);
    return row?.required ? [shellWord(exampleValue(row, context))] : [];
  });
  // Omit `--node`, because the CLI defaults to the local node.
  const options = parameters.filter((row) => row.required && row.name !== 'node' && !args.includes(row.name));
  return [cli.command, ...positional, ...optionArgs(options, context)].join(' ');
}

const pveshVerbs = { GET: 'get', POST: 'create', PUT: 'set', DELETE: 'delete' } as const;

/** Returns the pvesh command, or undefined for uploads and streams. */
export function pveshExample(
  operation: Operation,
  parameters: readonly Row[],
  context: ExampleContext,
): string | undefined {
  if (operation.transport !== 'json') return undefined;
  const path = shellWord(filledPath(operation, parameters, context));
  return [
    'pvesh',
    pveshVerbs[operation.verb],
    path,
    ...optionArgs(requiredParameters(parameters), context),
  ].join(' ');
}

function optionArgs(rows: readonly Row[], context: ExampleContext): string[] {
  return rows.map((row) => `--${row.name} ${shellWord(exampleValue(row, context))}`);
}
