/**
 * Typed REST API client for browsers and Node.js, using only fetch. The path, HTTP method, parameters and
 * result type come from the method definition.
 */
import { type ErrorBody, textsOfBody } from './error-body.ts';
import { type ErrorCode, inEnglish, RyokanError } from './errors.ts';
import type { Method, ParamsOf, ResultOf, Verb } from './method.ts';
import { type AnyText, msg, textsIn } from './text.ts';

/** An error response, or a failure to get any response (`status` 0). */
export class ApiError extends RyokanError {
  readonly status: number;
  /** Error message for each rejected parameter. */
  readonly errors: Readonly<Record<string, string>>;
  /** Like `errors`, but with message IDs if the server sent them. */
  readonly texts: Readonly<Record<string, AnyText>>;
  /** `code` is the error code sent by the server. If there is none, it is derived from the HTTP status. */
  constructor(
    status: number,
    message: AnyText,
    errors: Readonly<Record<string, AnyText>> = {},
    { code = codeOf(status), cause }: { code?: ErrorCode | undefined; cause?: unknown } = {},
  ) {
    super(code, message, cause === undefined ? {} : { cause });
    this.name = 'ApiError';
    this.status = status;
    this.errors = inEnglish(errors);
    this.texts = errors;
  }
}

function codeOf(status: number): ErrorCode {
  if (status === 400) return 'parameter';
  if (status === 401) return 'unauthenticated';
  if (status === 403) return 'forbidden';
  if (status === 501) return 'not-implemented';
  if (status === 0 || status >= 590) return 'unavailable';
  return 'failed';
}

export type ParamValue = string | number | boolean | readonly (string | number)[] | null | undefined;
export type Params = Readonly<Record<string, ParamValue>>;

/** The response object that wraps `data`. */
export interface Envelope<T> {
  readonly data: T;
  /** Total number of rows, if the response contains only some of them. */
  readonly total?: number;
}

export interface ClientOptions {
  /** Scheme, host and port, without a path. Empty for the page's own origin. */
  readonly baseUrl?: string;
  /**
   * Returns headers for each request, such as `Authorization` for an API token. Not needed for a browser's
   * cookie login.
   */
  readonly headers?: () => Record<string, string>;
  /** Returns the CSRF token that belongs to the ticket, or undefined if not logged in. */
  readonly csrf?: () => string | undefined;
  /**
   * Called on every 401 so that the UI can ask the user to log in. Receives the CSRF token that was current
   * when the request was sent.
   */
  readonly onUnauthenticated?: (csrf: string | undefined) => void;
  /** Called if a successful response has warnings, for example about a volume that was kept. */
  readonly onWarnings?: (warnings: readonly AnyText[]) => void;
  /** Called if a successful response has notes on settings that were saved but cannot work. */
  readonly onNotes?: (notes: readonly AnyText[]) => void;
  /** Called with the ID of an action that the response offers to undo. */
  readonly onUndoable?: (id: string) => void;
  readonly fetch?: typeof fetch;
}

export interface CallOptions {
  readonly signal?: AbortSignal;
}

export interface Client {
  /** Calls an API method. Throws `ApiError` on failure. */
  call<M extends Method>(method: M, params: ParamsOf<M>, options?: CallOptions): Promise<ResultOf<M>>;
  /** Like `call`, but also returns the response's `total`. */
  callWithTotal<M extends Method>(
    method: M,
    params: ParamsOf<M>,
    options?: CallOptions,
  ): Promise<Envelope<ResultOf<M>>>;
  /** Sends a request by HTTP method and path template, for endpoints that have no method definition. */
  request<T>(verb: Verb, path: string, params?: Params, options?: CallOptions): Promise<Envelope<T>>;
}

export function createClient(options: ClientOptions = {}): Client {
  const send = <T>(verb: Verb, template: string, params: Params = {}, call: CallOptions = {}) =>
    sendRequest<T>(options, verb, template, params, call);
  return {
    call: async (method, params, call) =>
      (await send<never>(method.verb, method.path, params as Params, call)).data,
    callWithTotal: (method, params, call) => send<never>(method.verb, method.path, params as Params, call),
    request: send,
  };
}

async function sendRequest<T>(
  options: ClientOptions,
  verb: Verb,
  template: string,
  params: Params,
  call: CallOptions,
): Promise<Envelope<T>> {
  const { path, rest } = fillPath(template, params);
  const fields = encodeParams(rest);
  const inQuery = verb === 'GET' || verb === 'DELETE';
  const query = inQuery && fields.size > 0 ? `?${fields}` : '';
  const headers: Record<string, string> = { Accept: 'application/json', ...options.headers?.() };
  const csrf = options.csrf?.();
  if (csrf && verb !== 'GET') headers.CSRFPreventionToken = csrf;
  const init: RequestInit = {
    method: verb,
    headers,
    signal: call.signal ?? null,
    credentials: 'same-origin',
  };
  // Send the form as a string instead of a stream, because the server requires a Content-Length.
  if (!inQuery && fields.size > 0) {
    headers['Content-Type'] = 'application/x-www-form-urlencoded; charset=UTF-8';
    init.body = fields.toString();
  }
  const doFetch = options.fetch ?? fetch;
  let response: Response;
  try {
    response = await doFetch(`${options.baseUrl ?? ''}/api2/json${path}${query}`, init);
  } catch (cause) {
    if (call.signal?.aborted) throw cause;
    throw new ApiError(0, msg`[api.noAnswer] the server does not respond`, {}, { cause });
  }
  if (!response.ok) {
    if (response.status === 401) options.onUnauthenticated?.(csrf);
    throw await errorOf(response);
  }
  const body = (await response.json()) as Envelope<T> &
    Partial<Record<'warnings' | 'notes', readonly string[]>> & { undo?: string };
  if (body.undo !== undefined) options.onUndoable?.(body.undo);
  if (body.warnings?.length) options.onWarnings?.(textsIn({ ...body, warnings: body.warnings }, 'warnings'));
  if (body.notes?.length) options.onNotes?.(textsIn({ ...body, notes: body.notes }, 'notes'));
  return body;
}

/** Substitutes the `{name}` placeholders in a path. `rest` holds the remaining parameters. */
export function fillPath(template: string, params: Params): { path: string; rest: Params } {
  const rest: Record<string, ParamValue> = { ...params };
  const path = template.replace(/\{([^}]+)\}/g, (_, name: string) => {
    const value = params[name];
    if (value === undefined || value === null || value === '') {
      throw new RyokanError('parameter', `${template}: the path needs '${name}'`);
    }
    delete rest[name];
    return encodeURIComponent(String(value));
  });
  return { path, rest };
}

/** Encodes booleans as 1 and 0 and arrays as repeated keys. Omits null and undefined. */
export function encodeParams(params: Params): URLSearchParams {
  const fields = new URLSearchParams();
  for (const [key, value] of Object.entries(params)) {
    if (value === undefined || value === null) continue;
    for (const item of Array.isArray(value) ? value : [value]) {
      fields.append(key, item === true ? '1' : item === false ? '0' : String(item));
    }
  }
  return fields;
}

async function errorOf(response: Response): Promise<ApiError> {
  return apiError(response.status, response.statusText, await response.text().catch(() => ''));
}

/** Builds an `ApiError` from the status line and body of a response. */
export function apiError(status: number, reason: string, body: string): ApiError {
  let read: Partial<ErrorBody> = {};
  try {
    read = (JSON.parse(body) as Partial<ErrorBody> | null) ?? {};
  } catch {
    // The body is not JSON. A 401 has no body, and a proxy may send HTML. Fall back to the reason phrase.
  }
  const { message, errors } = textsOfBody(read);
  return new ApiError(status, message ?? (reason || `HTTP ${status}`), errors, { code: read.code });
}
