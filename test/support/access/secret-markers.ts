/** Marks secrets with distinct strings, and reads everything that the API shows to a user. */
import '@ryokan/api/methods/index.ts';
import { allMethods, type Method } from '@ryokan/api/method.ts';
import { isDeclaredSecret } from '@ryokan/api/secrets/secrets.ts';
import type { ApiSession } from '../node/api-session.ts';

const prefix = 'zqsecret';

/** Only letters and digits, so that no encoding other than base64 changes it. */
export const marker = (name: string): string => `${prefix}${name.replace(/[^a-z\d]/gi, '')}`;

/** Returns the markers in a string, including those in base64. */
export function markersIn(text: string): string[] {
  const decoded = (text.match(/[A-Za-z\d+/]{12,}/g) ?? []).map((word) => Buffer.from(word, 'base64'));
  return [...new Set([text, ...decoded].join('\n').match(new RegExp(`${prefix}[a-z\\d]*`, 'gi')))];
}

export const secretParameters = ({ params }: Method): string[] =>
  Object.keys(params.properties).filter((name) => isDeclaredSecret(params.properties[name]));

/** Reads that would contact a server outside the node. */
const outside = /\/acme\/(?:tos|meta)$|\/aplinfo$|\/image-check$|changelogs?$|\/ceph\/releases$/;

export type Values = Readonly<Record<string, readonly string[]>>;

/** Options without which a read returns only a part of what it has. */
const complete: Readonly<Record<string, number>> = { full: 1, texts: 1, pending: 1, limit: 500 };

/** Returns a request for each combination of the values that the method requires. */
function requestsOf({ path, params }: Method, values: Values) {
  const maximumOf = (name: string) => (params.properties[name] as { maximum?: number }).maximum ?? Infinity;
  const options = Object.entries(complete)
    .filter(([name]) => name in params.properties)
    .map(([name, value]) => [name, Math.min(value, maximumOf(name))] as const);
  let requests = [{ path, query: Object.fromEntries<string | number>(options) }];
  for (const name of params.required ?? []) {
    // A key such as `lxc/` has the values that follow this part of a path.
    const [, parent = ''] = new RegExp(`([\\w-]+)/\\{${name}\\}`).exec(path) ?? [];
    requests = requests.flatMap((request) =>
      (values[`${parent}/`] ?? values[name] ?? []).map((value) =>
        path.includes(`{${name}}`)
          ? { ...request, path: request.path.replace(`{${name}}`, encodeURIComponent(value)) }
          : { ...request, query: { ...request.query, [name]: value } },
      ),
    );
  }
  return requests;
}

/** Returns every GET method with its requests. It has none if `values` lacks a required parameter. */
export const readsOf = (values: Values) =>
  allMethods()
    .filter(({ verb, transport, path }) => verb === 'GET' && !transport && !outside.test(path))
    .map((method) => ({ method, requests: requestsOf(method, values) }));

/** Calls every GET method for which `values` has the required parameters. Returns the responses by path. */
export async function readEverything(session: ApiSession, values: Values) {
  const responses: { path: string; status: number; text: string }[] = [];
  for (const { path, query } of readsOf(values).flatMap(({ requests }) => requests)) {
    const { status, reason, body } = await session.request('GET', path, query);
    responses.push({ path, status, text: `${reason} ${body}` });
  }
  return responses;
}
