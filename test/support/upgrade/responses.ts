/** Records the real responses of a node, to compare them across an upgrade. Schemas do not describe every field. */
import { readFileSync } from 'node:fs';
import type { InterfaceSnapshot } from '../../../scripts/check/interface/snapshot.ts';
import { inProject } from '../../../scripts/checkout.ts';
import type { ApiSession } from '../node/api-session.ts';
import { jsonOf } from '../node/http-client.ts';

export type Responses = ReadonlyMap<string, unknown>;

/** Streams, and queries about other servers or about the machine that runs the test. */
const omitted =
  /\/(events|news|acme\/(meta|tos)|aplinfo|apt|scan|disks|hardware|journal|syslog|report|services|netstat|network|ceph|update|agent)(\/|$)/;

/** Returns the GET paths of the previous release that need no query. `objects` has values for segments such as `qemu/{vmid}`. */
export function queryPaths(objects: Readonly<Record<string, string | number>>): string[] {
  const file = inProject('scripts', 'data', 'interface-cd879e65.json');
  const { operations, shapes } = JSON.parse(readFileSync(file, 'utf8')) as InterfaceSnapshot;
  return Object.entries(operations).flatMap(([operation, { params }]) => {
    const [verb, template = ''] = operation.split(' ');
    const needsQuery = shapes[params]?.required?.some((name) => !template.includes(`{${name}}`));
    const path = template.replace(/([\w-]+)\/\{[\w-]+\}/g, (segments, parent: string) => {
      const value = objects[segments];
      return value === undefined ? segments : `${parent}/${encodeURIComponent(value)}`;
    });
    return verb !== 'GET' || needsQuery || path.includes('{') || omitted.test(template) ? [] : path;
  });
}

/** Returns the successful JSON responses by their path. */
export async function recordResponses(api: ApiSession, paths: Iterable<string>): Promise<Responses> {
  const responses = new Map<string, unknown>();
  for (const path of paths) {
    const response = await api.request('GET', path);
    if (response.status === 200 && response.headers['content-type']?.startsWith('application/json'))
      responses.set(path, jsonOf(response).data);
  }
  return responses;
}

/** Returns the types of each field. All rows of a list count as one. */
function fieldTypes(value: unknown, at = 'result', found = new Map<string, Set<string>>()) {
  if (value === null) return found;
  found.set(at, (found.get(at) ?? new Set<string>()).add(Array.isArray(value) ? 'array' : typeof value));
  if (typeof value === 'object')
    for (const [key, member] of Object.entries(value))
      fieldTypes(member, Array.isArray(value) ? `${at}[]` : `${at}.${key}`, found);
  return found;
}

/** The rows of these responses, and therefore their optional fields, depend on the time of the query. */
const transient =
  /\/(health|warnings|rrddata|trends|timeline|tasks|log|access-log|audit|history|export|guest-metrics|sessions)(\/|$)/;

/** Lists the queries that now fail, and the fields that are gone or have another type. */
export function responseChanges(before: Responses, after: Responses): string[] {
  return [...before].flatMap(([path, response]) => {
    if (!after.has(path)) return `${path} fails`;
    const current = fieldTypes(after.get(path));
    return [...fieldTypes(response)].flatMap(([field, types]) => {
      // Message arguments have no fixed type.
      if (field.includes('.texts.')) return [];
      const now = [...(current.get(field) ?? [])];
      if (now.length === 0) return transient.test(path) ? [] : `${path}: ${field} is gone`;
      return now.some((type) => types.has(type)) ? [] : `${path}: ${field} is ${now.join(' or ')} now`;
    });
  });
}

/** Removes the uid that an upgrade from format 1 or 2 adds to each guest's `meta`, and the digests that change with it. */
export function withoutUids(response: unknown): unknown {
  const text = JSON.stringify(response)?.replace(/meta: rtime=\d+,uid=\w+\\n|,?rtime=\d+,uid=\w+/g, '');
  const value: unknown = text && JSON.parse(text, (key, field) => (key === 'digest' ? undefined : field));
  if (!Array.isArray(value)) return value;
  return value.filter((row) => row?.key !== 'digest' && !(row?.key === 'meta' && row.value === ''));
}
