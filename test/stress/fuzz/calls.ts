/**
 * Generates fuzz requests from the method definitions, with parameter values from `values.ts`. The output is
 * deterministic for a given seed.
 */
import type { Method } from '../../../packages/api/src/method.ts';
import type { TSchema } from '../../../packages/api/src/schema/types.ts';
import type { Random } from './random.ts';
import { type FuzzContext, type Value, valueFor } from './values.ts';

export interface FuzzCall {
  readonly method: Method;
  /** URL-encoded path and query string, relative to /api2/json. */
  readonly target: string;
  readonly contentType?: string;
  readonly body?: string;
}

/** Paths at which write requests change the host itself. The fuzzer must not send those requests. */
const hostPathPattern =
  /^\/nodes\/\{node\}\/(dns|hosts|time|network|apt|services|certificates|execute|disks|status|wakeonlan|accelerator)\b/;

/**
 * Returns true for login methods. They delay the response to a wrong password by seconds, and too many
 * failures cause a lockout.
 */
export const isLogin = (method: Method): boolean =>
  'user' in method.permission && method.permission.user === 'world' && method.verb !== 'GET';

export function fuzzedMethods(methods: readonly Method[]): Method[] {
  return methods.filter(
    (method) =>
      (method.transport === undefined || method.transport === 'websocket') &&
      // These methods would connect to the generated URLs.
      !(method.path.startsWith('/cluster/acme') && 'directory' in method.params.properties) &&
      !(method.verb !== 'GET' && hostPathPattern.test(method.path)),
  );
}

export function fuzzCall(random: Random, method: Method, context: FuzzContext): FuzzCall {
  const values = valuesFor(random, method, context);
  const target = method.path.replace(/\{([^}]+)\}/g, (_, name: string) => {
    const value = values[name];
    delete values[name];
    return truncateEncoded(encodeURIComponent(wellFormed(textOf(value ?? 'x')).slice(0, 2000))) || '%20';
  });
  if (method.verb === 'GET' || method.verb === 'DELETE') {
    const query = formOf(values).slice(0, 3000).replace(/%.?$/, '');
    return { method, target: query === '' ? target : `${target}?${query}` };
  }
  return random.chance(0.5)
    ? { method, target, contentType: 'application/json', body: truncateBody(JSON.stringify(values)) }
    : {
        method,
        target,
        contentType: 'application/x-www-form-urlencoded',
        body: truncateBody(formOf(values)),
      };
}

function valuesFor(random: Random, method: Method, context: FuzzContext): Record<string, Value> {
  const properties = Object.entries(method.params.properties) as [string, TSchema][];
  const required = new Set(method.params.required ?? []);
  const optional = properties.length - required.size;
  const values: Record<string, Value> = Object.create(null);
  for (const [name, schema] of properties) {
    // Omit a required parameter 5% of the time, and include about three optional parameters.
    const probability = required.has(name) ? 0.95 : Math.min(0.5, 3 / optional);
    if (random.chance(probability)) values[name] = valueFor(random, name, schema, context);
  }
  if (random.chance(0.05)) values[random.pick(['unknown', '__proto__', 'toString', ''])] = 'x';
  if (random.chance(0.1)) values['dry-run'] = random.pick<Value>([1, 0, 'x', '1']);
  return values;
}

/**
 * Truncates a percent-encoded string to fit the request header size limit, without splitting an escape
 * sequence.
 */
const truncateEncoded = (escaped: string): string => escaped.slice(0, 1200).replace(/%.?$/, '');

/**
 * Keeps bodies within the size limit. Larger bodies are rejected by the transport layer, which has its own
 * tests.
 */
const maxBodyLength = 500_000;

const truncateBody = (body: string): string =>
  body.length > maxBodyLength ? body.slice(0, maxBodyLength) : body;

function formOf(values: Readonly<Record<string, Value>>): string {
  return Object.entries(values)
    .flatMap(([key, value]) =>
      (Array.isArray(value) ? value : [value]).map(
        (item) => `${encodeURIComponent(key)}=${encodeURIComponent(wellFormed(textOf(item)))}`,
      ),
    )
    .join('&');
}

const textOf = (value: Value): string => (typeof value === 'object' ? JSON.stringify(value) : String(value));

/** Replaces lone surrogates, which cannot be percent-encoded. */
const wellFormed = (text: string): string => text.replace(/\p{Surrogate}/gu, '\ufffd');
