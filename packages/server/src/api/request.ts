/**
 * Parses an HTTP request into path segments and parameters. Follows the rules that clients of the public API
 * rely on: the path is percent-decoded before it is split, bodies are forms or JSON, and query parameters
 * override the body.
 */

import { ParameterError, RyokanError } from '@ryokan/api/errors.ts';
import { siteTokenScheme } from '@ryokan/api/method.ts';
import { unknownProperty } from '@ryokan/api/property-parser.ts';
import { msg } from '@ryokan/api/text.ts';
import type { Credentials } from '../access/access-control.ts';

/** The request metadata that the gateway passes to the daemon. */
export interface RequestHead {
  readonly method: string;
  /** Raw path and query string. */
  readonly url: string;
  readonly cookie?: string | undefined;
  readonly authorization?: string | undefined;
  readonly csrf?: string | undefined;
  readonly contentType?: string | undefined;
  /** The `Idempotency-Key` header. */
  readonly idempotencyKey?: string | undefined;
  /** The `Prefer` header (RFC 7240). See `preferredWaitMs`. */
  readonly prefer?: string | undefined;
  /** The `Ryokan-Session` header, which selects how the client receives its ticket. See session-cookie.ts. */
  readonly sessionIn?: string | undefined;
  /** The `Ryokan-Confirms` header. See network/firewall/trial.ts. */
  readonly confirms?: boolean | undefined;
  readonly remote: string;
  /** Time at which the client connected, in seconds since the node booted. */
  readonly connectedAt?: number | undefined;
  /** The Host and User-Agent headers. */
  readonly host?: string | undefined;
  readonly agent?: string | undefined;
  /**
   * Forwarding token, set if another cluster node is calling on behalf of a user. See
   * cluster/rpc/forwarding-token.ts.
   */
  readonly pass?: string | undefined;
  /** SHA-256 fingerprint of the client certificate. Only other nodes are asked for a certificate. */
  readonly certificate?: string | undefined;
  /** Set by the gateway for both phases of an upload. See gateway/upload.ts. */
  readonly upload?: UploadHead | undefined;
}

export interface UploadHead {
  readonly phase: 'begin' | 'commit';
  readonly fields: Readonly<Record<string, string>>;
  readonly size: number;
}

export interface ParsedUrl {
  /** Response format, such as `json` or `extjs`. */
  readonly format: string;
  /** Decoded path segments that follow the format. */
  readonly fragments: readonly string[];
  readonly query: Record<string, unknown>;
}

/**
 * Percent-decodes a string and leaves `+` unchanged. Returns undefined if the escapes are not valid UTF-8.
 */
export function decodePercent(text: string): string | undefined {
  if (!text.includes('%')) return text;
  try {
    return decodeURIComponent(text);
  } catch {
    return undefined;
  }
}

/** Parses an API URL. Returns undefined if the URL is not under /api2/. */
export function parseUrl(url: string): ParsedUrl | undefined {
  const mark = url.indexOf('?');
  const path = decodePercent(mark < 0 ? url : url.slice(0, mark));
  if (path === undefined) return undefined;
  const fragments = path.split('/').filter((fragment) => fragment !== '');
  if (fragments[0] !== 'api2' || fragments[1] === undefined) return undefined;
  return {
    format: fragments[1],
    fragments: fragments.slice(2),
    query: mark < 0 ? {} : parseForm(url.slice(mark + 1)),
  };
}

/** Parses application/x-www-form-urlencoded data separated by `&` or `;`. A repeated key becomes an array. */
export function parseForm(text: string): Record<string, unknown> {
  const values: Record<string, unknown> = Object.create(null);
  for (const pair of text.split(/[&;]/)) {
    if (pair === '') continue;
    const equals = pair.indexOf('=');
    const key = decodeFormPart(equals < 0 ? pair : pair.slice(0, equals));
    const value = equals < 0 ? '' : decodeFormPart(pair.slice(equals + 1));
    const present = values[key];
    if (present === undefined) values[key] = value;
    else if (Array.isArray(present)) present.push(value);
    else values[key] = [present, value];
  }
  return values;
}

function decodeFormPart(text: string): string {
  const decoded = decodePercent(text.replaceAll('+', ' '));
  if (decoded === undefined)
    throw new ParameterError({}, msg`[api.notUtf8] the request contains text that is not valid UTF-8`);
  return decoded;
}

/**
 * Parses the body into parameters. Throws for content types other than form and JSON, and for JSON that is
 * not an object.
 */
export function parseBody(contentType: string | undefined, body: Buffer): Record<string, unknown> {
  if (body.length === 0) return {};
  const type = contentType?.split(';')[0]?.trim().toLowerCase();
  if (type === 'application/json') return parseJson(body);
  if (type === 'application/x-www-form-urlencoded') return parseForm(body.toString('utf8'));
  throw new RyokanError('protocol', msg`[api.contentType] unsupported content type '${type ?? ''}'`);
}

/** Maximum JSON nesting depth. API parameters are scalars and lists, so no valid request comes close. */
const maxNesting = 16;

/**
 * Returns whether arrays and objects in the JSON nest deeper than `limit`. Call this before parsing, because
 * code that later walks the value recursively could overflow the stack.
 */
export function nestsDeeperThan(json: Buffer, limit: number): boolean {
  let depth = 0;
  let inText = false;
  for (let i = 0; i < json.length; i++) {
    const byte = json[i];
    if (byte === 0x22) inText = !inText;
    else if (inText) {
      // Skip the byte after a backslash, so that an escaped quote does not end the string.
      if (byte === 0x5c) i++;
    } else if (byte === 0x5b || byte === 0x7b) {
      if (++depth > limit) return true;
    } else if (byte === 0x5d || byte === 0x7d) depth--;
  }
  return false;
}

/** `String()` throws for such a value, and parameters are converted to strings before they are validated. */
const hidesToString = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  (Object.hasOwn(value, 'toString') || Object.values(value).some(hidesToString));

function parseJson(body: Buffer): Record<string, unknown> {
  if (nestsDeeperThan(body, maxNesting)) {
    throw new RyokanError(
      'parameter',
      msg`[api.nestedTooDeep] request body nests arrays or objects more than ${maxNesting} levels deep`,
    );
  }
  let value: unknown;
  try {
    value = JSON.parse(body.toString('utf8'));
  } catch (cause) {
    throw new RyokanError('parameter', msg`[api.notJson] request body is not valid JSON`, { cause });
  }
  if (typeof value !== 'object' || value === null || Array.isArray(value)) {
    throw new RyokanError('parameter', msg`[api.notJsonObject] request body must be a JSON object`);
  }
  if (hidesToString(value)) throw new ParameterError({ toString: unknownProperty });
  return value as Record<string, unknown>;
}

/**
 * Merges body, query and path parameters, in increasing order of precedence. Throws if a value conflicts with
 * a path parameter.
 */
export function mergeParams(
  body: Record<string, unknown>,
  query: Record<string, unknown>,
  path: Record<string, string>,
): Record<string, unknown> {
  const merged: Record<string, unknown> = { ...body, ...query };
  const errors: Record<string, string> = {};
  for (const [key, value] of Object.entries(path)) {
    if (merged[key] !== undefined && String(merged[key]) !== value) {
      errors[key] = 'duplicate parameter (already defined in URI) with conflicting values!';
    }
    merged[key] = value;
  }
  if (Object.keys(errors).length > 0) throw new ParameterError(errors);
  // Ext JS adds a cache-busting parameter to every GET.
  delete merged._dc;
  return merged;
}

/** Name of the ticket cookie, and of the equivalent scheme in the Authorization header. */
export const ticketCookie = 'PVEAuthCookie';

/**
 * Returns the percent-decoded value of a cookie. Some clients send it unencoded, including `:`, `+`, `/` and
 * `=`.
 */
export function cookieValue(header: string | undefined, name: string): string | undefined {
  if (!header) return undefined;
  for (const part of header.split(/;\s*/)) {
    if (part.startsWith(`${name}=`)) return decodePercent(part.slice(name.length + 1));
  }
  return undefined;
}

/**
 * Extracts the credentials from a request. A cookie takes precedence over both forms of the Authorization
 * header.
 */
export const credentialsOf = ({ cookie, authorization, csrf }: RequestHead): Credentials => ({
  ticket: cookieValue(cookie, ticketCookie) ?? headerValue(authorization, ticketCookie),
  apiToken: headerValue(authorization, 'PVEAPIToken'),
  csrfToken: csrf,
});

/** Returns the token of a paired site, if the request has one. */
export const siteTokenOf = ({ authorization }: RequestHead): string | undefined =>
  headerValue(authorization, siteTokenScheme);

/** Returns the value from an Authorization header of the form `Name=value` or `Name value`. */
function headerValue(header: string | undefined, name: string): string | undefined {
  if (!header?.startsWith(name)) return undefined;
  const separator = header[name.length];
  return separator === '=' || separator === ' ' ? header.slice(name.length + 1).trim() : undefined;
}

/** Shorter than the time that a node waits for the response of another node. */
const maxWaitSeconds = 20;

/** Returns how long the client is willing to wait for a final result, or 0. */
export function preferredWaitMs({ prefer = '' }: Pick<RequestHead, 'prefer'>): number {
  const [, seconds = 0] = /(?:^|,)\s*wait=(\d+)\s*(?:[,;]|$)/i.exec(prefer) ?? [];
  return Math.min(Number(seconds), maxWaitSeconds) * 1000;
}
