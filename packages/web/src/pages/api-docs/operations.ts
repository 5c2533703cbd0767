/**
 * Extracts the operations from the OpenAPI document, and groups, searches and looks them up for the reference
 * pages.
 */
import type { Verb } from '@ryokan/api/method.ts';
import type { ApiDocument, DocumentOperation, DocumentParameter, Schema } from './document.ts';
import { type Row, resolve, rowsOf, sortRows } from './schema-rows.ts';

const verbs: readonly Verb[] = ['GET', 'POST', 'PUT', 'DELETE'];

export type Transport = 'json' | 'upload' | 'websocket' | 'events';

export interface Operation {
  readonly verb: Verb;
  /** Path relative to /api2/json, with `{name}` placeholders. */
  readonly path: string;
  readonly area: string;
  /** First paragraph of the operation's description. */
  readonly description: string;
  readonly transport: Transport;
  /** Lowercase text used for searching. */
  readonly words: string;
  readonly source: DocumentOperation;
}

export interface Area {
  /** Area name, such as `nodes/qemu`. */
  readonly name: string;
  readonly operations: readonly Operation[];
}

/** Returns all operations, sorted by path and then in the order GET, POST, PUT, DELETE. */
export function operationsOf(document: ApiDocument): Operation[] {
  return Object.entries(document.paths)
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .flatMap(([path, byVerb]) =>
      verbs.flatMap((verb) => {
        const source = byVerb[verb.toLowerCase() as Lowercase<Verb>];
        return source ? [operation(verb, path, source)] : [];
      }),
    );
}

function operation(verb: Verb, path: string, source: DocumentOperation): Operation {
  const description = source.description.split('\n\n')[0] ?? '';
  const words = [verb, path, source.operationId, description, source['x-cli']?.command, source['x-task']];
  return {
    verb,
    path,
    area: source.tags[0] ?? '',
    description,
    transport: transportOf(source),
    words: words.filter(Boolean).join(' ').toLowerCase(),
    source,
  };
}

function transportOf(source: DocumentOperation): Transport {
  if ('101' in source.responses) return 'websocket';
  if (source.responses['200']?.content?.['text/event-stream']) return 'events';
  return source.requestBody?.content['multipart/form-data'] ? 'upload' : 'json';
}

/** Smaller areas are merged into their parent, so that the list is not cluttered with tiny groups. */
const minAreaSize = 3;

/** Groups operations into areas, sorted by name. */
export function areasOf(operations: readonly Operation[]): Area[] {
  const sizes = new Map<string, number>();
  for (const { area } of operations) sizes.set(area, (sizes.get(area) ?? 0) + 1);
  const areas = new Map<string, Operation[]>();
  for (const entry of operations) {
    const small = (sizes.get(entry.area) ?? 0) < minAreaSize;
    const name = small && entry.area.includes('/') ? (entry.area.split('/')[0] ?? '') : entry.area;
    areas.set(name, [...(areas.get(name) ?? []), entry]);
  }
  return [...areas]
    .map(([name, members]) => ({ name, operations: members }))
    .sort((a, b) => (a.name < b.name ? -1 : 1));
}

/**
 * Returns the operations that contain `text` as an exact phrase, such as a command or path. If there are
 * none, returns those that contain all of its words.
 */
export function findOperations(operations: readonly Operation[], text: string): Operation[] {
  const words = text.toLowerCase().split(/\s+/).filter(Boolean);
  const phrase = words.join(' ');
  const exact = operations.filter((candidate) => candidate.words.includes(phrase));
  if (exact.length > 0) return exact;
  return operations.filter((candidate) => words.every((word) => candidate.words.includes(word)));
}

/** Returns the URL of an operation's page. */
export function addressOf({ verb, path }: Pick<Operation, 'verb' | 'path'>): string {
  return `/api-docs/${verb}${path}`;
}

/** Looks up an operation by the part of its URL after /api-docs/, such as `GET/nodes/{node}/qemu`. */
export function operationAt(operations: readonly Operation[], address: string): Operation | undefined {
  const [verb = '', ...rest] = address.split('/').filter((fragment) => fragment !== '');
  const path = `/${rest.join('/')}`;
  return operations.find((candidate) => candidate.verb === verb.toUpperCase() && candidate.path === path);
}

/**
 * Returns an operation's parameters in display order: path parameters, required parameters, optional
 * parameters, and finally the parameters that many operations share.
 */
export function parametersOf(operation: Operation, document: ApiDocument): Row[] {
  const { parameters = [], requestBody } = operation.source;
  const own = parameters.flatMap((parameter) =>
    '$ref' in parameter ? [] : [parameterRow(parameter, document)],
  );
  const common = parameters.flatMap((parameter) => {
    const found =
      '$ref' in parameter ? document.components.parameters?.[lastPart(parameter.$ref)] : undefined;
    return found ? [parameterRow(found, document)] : [];
  });
  const body = Object.values(requestBody?.content ?? {})[0]?.schema;
  const inBody = body ? rowsOf(body, document).map((row): Row => ({ ...row, place: 'body' })) : [];
  const inPath = own.filter((row) => row.place === 'path');
  return [...inPath, ...sortRows([...own.filter((row) => row.place !== 'path'), ...inBody]), ...common];
}

const lastPart = (reference: string): string => reference.slice(reference.lastIndexOf('/') + 1);

function parameterRow(parameter: DocumentParameter, document: ApiDocument): Row {
  const { name, in: place, required, description, schema } = parameter;
  const field = { ...schema, ...(description === undefined ? {} : { description }) };
  const [row] = rowsOf(
    { type: 'object', properties: { [name]: field }, required: required ? [name] : [] },
    document,
  );
  return { ...(row as Row), place };
}

/** Returns the schema of the response's `data` field, or undefined for streams. */
export function resultOf(operation: Operation, document: ApiDocument): Schema | undefined {
  const envelope = operation.source.responses['200']?.content?.['application/json']?.schema;
  const data = envelope && resolve(envelope, document).properties?.data;
  return data && resolve(data, document);
}
