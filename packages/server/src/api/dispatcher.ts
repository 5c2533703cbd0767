/**
 * Handles an API request: routes it to a method, authenticates, authorizes, validates the parameters and runs
 * the handler. Requests from both the gateway and the CLI go through here.
 */

import { RyokanError } from '@ryokan/api/errors.ts';
import { allMethods, type Method } from '@ryokan/api/method.ts';
import { msg } from '@ryokan/api/text.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import type { Identity } from '../access/access-control.ts';
import { assertRecentLogin } from '../access/sessions/recent-login.ts';
import { rootUser } from '../access/user-config.ts';
import { withElectionWait } from '../ceph/change-request.ts';
import type { ForwardingTokens } from '../cluster/rpc/forwarding-token.ts';
import {
  type Action,
  currentAction,
  hasActionWritten,
  newAction,
  withAction,
} from '../config-store/action.ts';
import { VmidAssigner } from '../guests/core/next-vmid.ts';
import type { StreamSource } from '../host/ipc/stream-source.ts';
import type { Services } from '../node/services.ts';
import { authenticateSite } from '../sites/partners.ts';
import { isReversibleOperation } from '../undo/actions.ts';
import { AnonymousRateLimiter } from './anonymous-rate-limit.ts';
import type { AuditTrail, CallAuditInfo } from './audit-trail.ts';
import { authorize } from './authorize.ts';
import { BatchReply, runBatch, runNested } from './batch.ts';
import { createCall } from './call.ts';
import { dryRun, takeDryRun } from './dry-run.ts';
import type { Forwarder } from './forward.ts';
import type { Redirection } from './ha-redirect.ts';
import {
  assertLocalNode,
  BytesReply,
  type Call,
  type Entry,
  type HandlerTable,
  NestedRequests,
  Reply,
} from './handler-table.ts';
import type { IdempotentCalls } from './idempotency.ts';
import { failure, type HttpReply, jsonType, success } from './reply.ts';
import {
  credentialsOf,
  mergeParams,
  parseBody,
  parseUrl,
  preferredWaitMs,
  type RequestHead,
  siteTokenOf,
} from './request.ts';
import { Router } from './router.ts';
import { clearedCookie, wantsCookie } from './session-cookie.ts';
import { suggestAlternative } from './unsupported-operations.ts';

/** Streaming handlers return a `StreamReply`, and console handlers return a `RelayReply`. */
export class StreamReply {
  readonly source: StreamSource;
  constructor(source: StreamSource) {
    this.source = source;
  }
}

export class RelayReply {
  readonly token: string;
  constructor(token: string) {
    this.token = token;
  }
}

/** A text file that is sent as a download instead of JSON. */
export class TextReply {
  readonly text: string;
  /** If set, browsers save the text as a file. */
  readonly fileName: string | undefined;
  constructor(text: string, fileName?: string) {
    this.text = text;
    this.fileName = fileName;
  }
}

/** A file in the spool directory that is sent as a download and then deleted. */
export class FileReply {
  constructor(
    /** File name in the spool directory: `download-` followed by 32 hex digits. */
    readonly file: string,
    readonly fileName: string,
    readonly warning?: string,
  ) {}
}

export interface DispatchOptions {
  /** True if the request arrived on root's Unix socket. */
  readonly trusted?: boolean;
  /** True if a trusted request opens a stream. See local-upgrades.ts. */
  readonly isUpgrade?: boolean;
  /** The user for whom a trusted request is made. Defaults to root@pam. */
  readonly user?: string | undefined;
  /** The authenticated caller of the batch that this request is part of. */
  readonly batchCaller?: Caller;
  /** The action that this request is part of, such as an undo or a launch. */
  readonly action?: Action | undefined;
  /**
   * Aborted when the client disconnects. Read it only when needed, because it may be created lazily on first
   * access.
   */
  readonly signal: AbortSignal;
}

const formats = new Set(['json', 'extjs', 'spiceconfig']);
/** The PNG format is available only for RRD graphs. */
const isGraphRequest = (url: { readonly format: string; readonly fragments: readonly string[] }): boolean =>
  url.format === 'png' && url.fragments.at(-1) === 'rrd';
const verbs = new Set(['GET', 'POST', 'PUT', 'DELETE']);

/** `remote` is the client's address, and is set only if another node forwarded the request. */
type Caller = Pick<Identity, 'user' | 'session' | 'isStillValid'> & { readonly remote?: string };
const always = () => true;
/** The caller used for methods that require no login. */
const anonymousCaller: Caller = { user: '', isStillValid: always };

/** State of a request in progress. */
interface Exchange {
  readonly head: RequestHead;
  readonly format: string;
  readonly trail: CallAuditInfo;
}

export interface DispatcherParts {
  /**
   * Returns the relay socket token for the target of a CONNECT request to the gateway. Throws if the target
   * is invalid.
   */
  readonly tunnel?: (target: string) => string;
  readonly audit?: AuditTrail;
  /** Called for each request from the gateway. */
  readonly onResponse?: (head: RequestHead, trail: CallAuditInfo, reply: HttpReply) => void;
  /** Handles calls with an Idempotency-Key header. If unset, the header is ignored. */
  readonly idempotentCalls?: IdempotentCalls;
  readonly forwarder?: Forwarder;
  readonly forwardingTokens?: ForwardingTokens;
  /**
   * Lets another method handle a call after the call is authorized. Returns that method, or undefined to run
   * the call as requested.
   */
  readonly redirect?: (method: Method, params: Record<string, unknown>) => Redirection | undefined;
  /** Returns the result of a successful call with notes on its settings. See policy/notes.ts. */
  readonly withNotes?: (
    method: Method,
    params: Record<string, unknown>,
    result: unknown,
    call: Call,
  ) => unknown;
}

export class Dispatcher {
  private readonly router: Router;
  private readonly vmids: VmidAssigner;
  private readonly anonymous = new AnonymousRateLimiter();

  constructor(
    private readonly table: HandlerTable,
    private readonly services: Services,
    private readonly parts: DispatcherParts = {},
  ) {
    this.vmids = new VmidAssigner(services);
    this.router = new Router(table.all().map((entry) => entry.method));
  }

  async dispatch(head: RequestHead, body: Buffer, options: DispatchOptions): Promise<HttpReply> {
    const trail: CallAuditInfo = {};
    const reply = await this.handleRequest(head, body, options, trail);
    // A forwarded call is audited by the node that executes it.
    if (reply.forward === undefined)
      this.parts.audit?.record(head, trail.remote ?? (options.trusted ? 'local' : head.remote), trail);
    if (!options.trusted) this.parts.onResponse?.(head, trail, reply);
    return reply;
  }

  private async handleRequest(
    head: RequestHead,
    body: Buffer,
    options: DispatchOptions,
    trail: CallAuditInfo,
  ): Promise<HttpReply> {
    let format = 'json';
    const { tunnel } = this.parts;
    try {
      if (head.method === 'CONNECT' && tunnel && !options.trusted)
        return { ...success(null, format), relay: tunnel(head.url) };
      const url = parseUrl(head.url);
      if (url?.format === 'openapi.json' && head.method === 'GET') return await openApiReply();
      if (!url || !(formats.has(url.format) || isGraphRequest(url))) {
        throw notImplemented(head.method, withoutQuery(head.url));
      }
      format = url.format;
      if (!verbs.has(head.method))
        throw new RyokanError(
          'not-implemented',
          msg`[api.verbNotAvailable] method '${head.method}' not available`,
        );
      const route = this.router.find(head.method, url.fragments);
      if (route) trail.method = route.method;
      const world = route && 'user' in route.method.permission && route.method.permission.user === 'world';
      const identify = () => (world ? anonymousCaller : this.identify(head, options, route?.method));
      if (world && !options.trusted) this.limitRate(head.remote);
      const { user, session, isStillValid, remote = options.trusted ? 'local' : head.remote } = identify();
      Object.assign(trail, { user, session, remote });
      if (!route) throw notImplemented(head.method, `/${url.fragments.join('/')}`);
      // Only the gateway may name the uploaded file. Never accept the name from the client's query string.
      if (head.upload) delete url.query.tmpfilename;
      const fields = head.upload ? { ...head.upload.fields } : parseBody(head.contentType, body);
      const raw = mergeParams(fields, url.query, route.params);
      trail.params = raw;
      const call = createCall(this.services, {
        user,
        session,
        remote,
        connectedAt: head.connectedAt,
        host: head.host,
        isForwarded: head.pass !== undefined,
        agent: head.agent,
        wantsCookie: wantsCookie(head),
        confirms: head.confirms,
        waitMs: preferredWaitMs(head),
        source: options,
        uploadSize: head.upload?.size,
        // A forwarding token is single-use, so a forwarded caller cannot be authenticated again.
        isLoggedIn: head.pass === undefined ? () => succeeds(identify) : isStillValid,
        isStillValid,
      });
      const { forwarder } = this.parts;
      const target = forwarder?.targetOf(route.method, raw);
      if (target !== undefined && forwarder) {
        const forward = forwarder.destination(target, { user, session, remote }, head);
        if (!options.trusted) return { ...success(null, format), forward };
        if (options.isUpgrade)
          return { ...success(null, format), socket: await forwarder.open(forward, head) };
        return await forwarder.call(forward, head, body, options.signal);
      }
      const perform = () => this.perform(route.method, raw, call, { head, format, trail });
      if (head.method === 'GET' || world) return await perform();
      const { action = newAction(route.method, raw) } = options;
      return await withAction(user, action, perform);
    } catch (error) {
      trail.error = error instanceof Unauthenticated ? error.error : error;
      if (error instanceof Unauthenticated) return this.unauthenticated(error, head, format);
      if (!(error instanceof RyokanError))
        this.services.log.error(
          { err: error, method: head.method, path: withoutQuery(head.url) },
          'call failed',
        );
      return failure(error, format);
    }
  }

  private unauthenticated({ error }: Unauthenticated, head: RequestHead, format: string): HttpReply {
    try {
      this.limitRate(head.remote);
      const reply = failure(error, format, { emptyBody: true });
      // Clear the browser's cookie, because it is not valid.
      return wantsCookie(head) ? { ...reply, setCookie: clearedCookie } : reply;
    } catch (tooMany) {
      return failure(tooMany, format);
    }
  }

  /** Throws 'too-many' if the address has exceeded the rate limit for unauthenticated requests. */
  private limitRate(address: string): void {
    const seconds = this.anonymous.take(address);
    if (seconds === 0) return;
    throw new RyokanError(
      'too-many',
      msg`[api.tooManyCalls] too many calls without a login from this address; try again in ${seconds} s`,
      {
        context: { seconds },
      },
    );
  }

  private identify(head: RequestHead, options: DispatchOptions, method: Method | undefined): Caller {
    if (options.batchCaller) return options.batchCaller;
    if (options.trusted) return { user: options.user ?? rootUser, isStillValid: always };
    if (head.pass !== undefined && this.parts.forwardingTokens)
      return this.acceptForwardingToken(head.pass, head, this.parts.forwardingTokens);
    const needCsrf = head.method !== 'GET' && method?.transport !== 'upload';
    try {
      const siteToken = siteTokenOf(head);
      if (siteToken !== undefined)
        return { user: authenticateSite(this.services.store, siteToken, method), isStillValid: always };
      const identity = this.services.access.authenticate(credentialsOf(head), needCsrf);
      if (identity.isToken && method?.allowToken === false) {
        throw new RyokanError(
          'forbidden',
          msg`[api.notWithToken] URI '${method.path}' not available with API token, need proper ticket.`,
        );
      }
      return identity;
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'unauthenticated') throw new Unauthenticated(error);
      throw error;
    }
  }

  private acceptForwardingToken(pass: string, head: RequestHead, tokens: ForwardingTokens): Caller {
    try {
      const { method, url, certificate, upload } = head;
      const holder = tokens.accept({ pass, method, url, certificate, upload: upload?.phase });
      const isStillValid = this.services.access.loginOf(holder.user, holder.session);
      return { ...holder, isStillValid };
    } catch (error) {
      if (error instanceof RyokanError && error.code === 'unauthenticated') throw new Unauthenticated(error);
      throw error;
    }
  }

  /**
   * Runs a call with Ryokan's API extensions applied: dry runs, idempotency keys and automatic VMID
   * assignment.
   */
  private async perform(
    method: Method,
    raw: Record<string, unknown>,
    call: Call,
    exchange: Exchange,
  ): Promise<HttpReply> {
    const { head, format, trail } = exchange;
    const entry = this.table.get(method.id) as Entry;
    if (raw.node === 'localhost') raw.node = this.services.settings.node;
    const isDryRun = takeDryRun(method, raw);
    trail.isDryRun = isDryRun;
    const assigned =
      method.assigns !== undefined && raw[method.assigns] === 'auto' ? method.assigns : undefined;
    const act = (values: Record<string, unknown>, extra = {}) =>
      withElectionWait(method, () =>
        isDryRun
          ? dryRun(this.services, entry, values, call).then((report) => success(report, format))
          : this.act(entry, values, call, exchange, extra),
      );
    const actOnce = () =>
      assigned === undefined
        ? act(raw)
        : this.vmids.assign((vmid) =>
            act({ ...raw, [assigned]: String(vmid) }, { assigned: { [assigned]: vmid } }),
          );
    const key = head.idempotencyKey;
    if (
      key === undefined ||
      isDryRun ||
      method.verb !== 'POST' ||
      head.upload ||
      call.user === '' ||
      !this.parts.idempotentCalls
    )
      return actOnce();
    return this.parts.idempotentCalls.run({ key, user: call.user, method, raw, format }, actOnce);
  }

  private async act(
    entry: Entry,
    raw: Record<string, unknown>,
    call: Call,
    { head, format, trail }: Exchange,
    extra: Record<string, unknown>,
  ): Promise<HttpReply> {
    const { method } = entry;
    authorize(method.permission, raw, call, this.services.access);
    const params = requireValid(method.params, raw, method.openParams === true) as Record<string, unknown>;
    assertLocalNode(method, params, this.services.settings.node);
    assertRecentLogin(method, params, call.session);
    const redirection = this.parts.redirect?.(method, params);
    if (redirection) return this.startRedirectedTask(redirection, call, { head, format, trail }, extra);
    const reply = (value: unknown) =>
      success(withUndoId(call, this.parts.withNotes?.(method, params, value, call) ?? value), format);
    if (entry.kind === 'task') {
      const undo = (await entry.handler.check?.(params, call)) ?? [];
      if (head.upload?.phase === 'begin') return success(null, format);
      const id = entry.handler.taskId?.(params);
      const user = entry.handler.taskUser?.(params) ?? call.user;
      const upid = await this.services.tasks.start(method, params, user, undo, id);
      trail.upid = upid;
      const { buildResponse: answer } = entry.handler;
      const data = answer ? await answer(upid, params, call) : upid;
      return reply(new Reply(data, extra));
    }
    const result = await entry.handle(params, call);
    if (result instanceof BatchReply) return success(await this.runBatch(result, head, call), format);
    if (result instanceof NestedRequests) {
      const dispatch = (nested: RequestHead, body: Buffer, action: Action) =>
        this.dispatch(nested, body, { ...onBehalfOf(call), action });
      return success(await runNested(result, head, dispatch), format);
    }
    if (result instanceof StreamReply) return { ...success(null, format), stream: result.source };
    if (result instanceof RelayReply) return { ...success(null, format), relay: result.token };
    if (result instanceof TextReply) {
      const body = Buffer.from(result.text);
      return {
        status: 200,
        reason: 'OK',
        contentType: 'text/plain;charset=UTF-8',
        body,
        fileName: result.fileName,
      };
    }
    if (result instanceof BytesReply)
      return { status: 200, reason: 'OK', contentType: 'application/octet-stream', body: result.bytes };
    if (result instanceof FileReply) {
      const { file, fileName, warning } = result;
      const contentType = 'application/octet-stream';
      return { status: 200, reason: 'OK', contentType, body: Buffer.alloc(0), file, fileName, warning };
    }
    return reply(result);
  }

  private runBatch(batch: BatchReply, head: RequestHead, call: Call): Promise<object[]> {
    const options = onBehalfOf(call);
    return runBatch(batch, head, {
      methodOf: ({ method, fragments }) => this.router.find(method, fragments)?.method,
      dispatch: (commandHead, body) => this.dispatch(commandHead, body, options),
    });
  }

  private async startRedirectedTask(
    { method, params }: Redirection,
    call: Call,
    { format, trail }: Exchange,
    extra: Record<string, unknown>,
  ): Promise<HttpReply> {
    const upid = await this.services.tasks.start(method, params, call.user);
    trail.upid = upid;
    return success(new Reply(upid, extra), format);
  }
}

const onBehalfOf = ({ user, session, isStillValid, remote, signal }: Call): DispatchOptions => ({
  batchCaller: { user, session, isStillValid, remote },
  signal,
});

/** Tells the Web UI how to undo a change. Other clients get the response of the public API. */
function withUndoId(call: Call, result: unknown): unknown {
  const action = currentAction();
  if (!call.confirms || !action || !hasActionWritten() || !isReversibleOperation(action.operation))
    return result;
  const { data, extra, headers } = result instanceof Reply ? result : new Reply(result);
  return new Reply(data, { ...extra, undo: action.id }, headers);
}

let openApi: Promise<HttpReply> | undefined;

/**
 * Returns the OpenAPI document, which is built on first use. It requires no login, because it describes only
 * the API and contains no data.
 */
function openApiReply(): Promise<HttpReply> {
  openApi ??= import('@ryokan/api/openapi.ts').then(({ toOpenApi }) => {
    const body = Buffer.from(JSON.stringify(toOpenApi(allMethods())));
    return { status: 200, reason: 'OK', contentType: jsonType, body };
  });
  return openApi;
}

/**
 * Strips the query string, which may contain passwords or console tickets and must not appear in logs or
 * errors.
 */
const withoutQuery = (url: string): string => String(url).split('?')[0] ?? '';

function succeeds(action: () => unknown): boolean {
  try {
    action();
    return true;
  } catch {
    return false;
  }
}

/** Signals a request without valid credentials. The response has an empty body. */
class Unauthenticated extends Error {
  readonly error: RyokanError;
  constructor(error: RyokanError) {
    super(error.message);
    this.error = error;
  }
}

const notImplemented = (verb: string, path: string) => {
  const hint = suggestAlternative(path);
  return new RyokanError(
    'not-implemented',
    hint === undefined
      ? msg`[api.notImplemented] Method '${`${verb} ${path}`}' not implemented`
      : msg`[api.notImplementedButHint] Method '${`${verb} ${path}`}' not implemented: ${hint}`,
  );
};
