/**
 * Each API method has one definition. The REST API, CLI, OpenAPI document, typed client and Web UI forms are
 * all derived from these definitions, which are the only description of an operation.
 */
import type { Static, TObject, TSchema } from '@sinclair/typebox';
import type { Privilege } from './privileges.ts';

/**
 * Request header for calls that start or end a session. With the value `cookie`, the ticket is sent in a
 * cookie that scripts cannot read. Without the header, it is sent in the body, as in the public API.
 */
export const sessionHeader = 'Ryokan-Session';

/**
 * Request header sent by clients that can confirm changes to a node's firewall rules. With the value `1`,
 * such a change is reverted unless it is confirmed over a new connection. Other clients of the public API do
 * not support confirmation.
 */
export const confirmsHeader = 'Ryokan-Confirms';

/**
 * Request header that the CLI sends when it runs in a remote login session. The value is the start time of
 * that session in seconds since boot.
 */
export const loginHeader = 'Ryokan-Login';

/** Names the user on whose behalf root calls the daemon's socket. The value is percent-encoded. */
export const onBehalfOfHeader = 'ryokan-on-behalf-of';

/** Scheme of the Authorization header with which a paired site calls. The value is `NAME:SECRET`. */
export const siteTokenScheme = 'RyokanSite';

export type Verb = 'GET' | 'POST' | 'PUT' | 'DELETE';

/**
 * Permission required to call a method. `{param}` in a path is replaced by the value of that parameter.
 * - `user: 'world'`: no login is required.
 * - `user: 'all'`: any logged-in user may call it, and the handler filters the result.
 * - `user: 'root'`: only root@pam itself, not its API tokens.
 * - `user: 'site'`: only a paired site, whose token is accepted for no other method.
 * - `perm`: requires all of `privs` on the ACL path, or one of them if `any` is set. With `ifParam`, the rule
 *   can only be satisfied if that parameter is given.
 */
export type Permission =
  | { readonly user: 'world' | 'all' | 'root' | 'site' }
  | {
      readonly perm: string;
      readonly privs: readonly Privilege[];
      readonly any?: true;
      readonly ifParam?: string;
    }
  /**
   * The caller may grant permissions on this ACL path, which requires Permissions.Modify there or the
   * allocate privilege for that kind of path.
   */
  | { readonly modifyPath: string }
  /** The caller is the user named by this parameter. */
  | { readonly self: string }
  /**
   * Requires the privileges on `/access/realm/<realm>`, for the realm of the user named by this parameter.
   */
  | { readonly realmOf: string; readonly privs: readonly Privilege[] }
  /**
   * Requires one of the privileges on /access/groups, or on `/access/groups/<group>` for any group that the
   * target user belongs to. `userGroup` names the parameter that holds the target user. If `groups` is set,
   * the caller must also manage each group in the request's `groups` parameter. With `create`, the user has
   * no groups yet, so only the `groups` parameter is checked.
   */
  | {
      readonly userGroup: string;
      readonly privs: readonly Privilege[];
      readonly groups?: 'create' | 'update';
    }
  | { readonly and: readonly Permission[] }
  | { readonly or: readonly Permission[] };

/** How a method appears on the command line. */
export interface CliCommand {
  /** Command and subcommand as the user types them, such as `qm start`. */
  readonly command: string;
  /** Positional parameters, in order. */
  readonly args?: readonly string[];
  /** Alternative names of the subcommand. */
  readonly aliases?: readonly string[];
  /** Columns of a list result in text output, in order. */
  readonly columns?: readonly string[];
  /** Message printed on a terminal if the list is empty. */
  readonly ifEmpty?: string;
}

export interface Method<P extends TObject = TObject, R extends TSchema = TSchema> {
  /** Stable ID such as `qemu.start`, also used as the OpenAPI operationId. */
  readonly id: string;
  readonly verb: Verb;
  /** Path below /api2/json, with `{param}` placeholders. */
  readonly path: string;
  readonly description: string;
  /**
   * All parameters, including path parameters. `secret` (see secrets/) and `confidential: true`
   * (file contents, commands, notes) keep a value out of the audit log. Every new free-text parameter must be
   * classified, see audited.ts.
   */
  readonly params: P;
  readonly returns: R;
  readonly permission: Permission;
  /**
   * Forwards the request to the node named by this parameter. The `check-node` parameter is optional. If a
   * request omits it, the node that received the request handles it.
   */
  readonly proxyTo?: 'node' | 'check-node';
  /**
   * The method runs as a task and returns its UPID. `id` names the parameter whose value goes into the UPID's
   * ID field. If the parameter `when.param` is set, the task type is `when.type` instead.
   */
  readonly task?: {
    readonly type: string;
    readonly id?: string;
    readonly when?: { readonly param: string; readonly type: string };
  };
  /**
   * `documents` means that the handler changes only documents in the config store, so a dry run can execute
   * it. Otherwise, a dry run of a method that is not a task only checks permissions and parameters.
   */
  readonly dryRun?: 'documents';
  /**
   * Name of the VMID parameter that accepts `auto`, in which case the server picks a free VMID for the new
   * guest.
   */
  readonly assigns?: string;
  /** Set to false if API tokens may not call the method. */
  readonly allowToken?: false;
  /**
   * The method creates or reveals a credential that outlasts a session, so a ticket must come from a recent login.
   * With a list, this applies only if one of these parameters is given.
   */
  readonly needsRecentLogin?: true | readonly string[];
  /**
   * The method starts or ends a session. The `sessionHeader` header selects whether the ticket is sent in the
   * body or in a cookie.
   */
  readonly session?: true;
  /** Unknown parameters are passed through instead of being rejected. */
  readonly openParams?: true;
  /** The method is a Ryokan extension and not part of the public Proxmox VE API. */
  readonly extension?: true;
  /** Selects special handling in the transport layer. */
  readonly transport?: 'upload' | 'websocket' | 'events';
  readonly cli?: CliCommand;
}

export type ParamsOf<M extends Method> = Static<M['params']>;
export type ResultOf<M extends Method> = Static<M['returns']>;

const routes = new Set<string>();
const registry = new Map<string, Method>();

/**
 * Defines a method and adds it to the registry. Throws if its ID or its combination of HTTP method and path
 * is already taken.
 */
export function defineMethod<P extends TObject, R extends TSchema>(method: Method<P, R>): Method<P, R> {
  const key = `${method.verb} ${method.path}`;
  if (registry.has(method.id) || routes.has(key))
    throw new Error(`method ${method.id} (${key}) is defined twice`);
  routes.add(key);
  registry.set(method.id, method as unknown as Method);
  return method;
}

/**
 * Returns the methods defined so far, in definition order. Import `methods/index.ts` first to get all of
 * them.
 */
export function allMethods(): Method[] {
  return [...registry.values()];
}
