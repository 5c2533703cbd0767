/**
 * Errors with a stable code, an actionable message and a corresponding HTTP status. Like Proxmox VE, the
 * public API reports "not found" as status 500 with a message, and clients match on the messages.
 */
import { type AnyText, joinTexts, msg, Text } from './text.ts';

export type ErrorCode =
  | 'parameter'
  | 'protocol'
  | 'unauthenticated'
  | 'forbidden'
  | 'too-many'
  | 'not-found'
  | 'exists'
  | 'conflict'
  | 'locked'
  | 'state'
  | 'unsupported'
  | 'no-space'
  | 'not-implemented'
  | 'unavailable'
  | 'failed';

export class RyokanError extends Error {
  readonly code: ErrorCode;
  /** Values that help the user act on the error, such as IDs, paths and sizes. Must not contain secrets. */
  readonly context: Readonly<Record<string, string | number>>;
  /** The message with its ID, for clients that translate it. */
  readonly text: Text | undefined;
  constructor(
    code: ErrorCode,
    message: AnyText,
    options: { context?: Record<string, string | number>; cause?: unknown } = {},
  ) {
    super(String(message), options.cause === undefined ? undefined : { cause: options.cause });
    this.name = 'RyokanError';
    this.code = code;
    this.text = message instanceof Text ? message : undefined;
    this.context = options.context ?? {};
  }
}

const verificationFailed = msg`[parameter.failed] Parameter verification failed.`;

/** Reports invalid parameters, with one message per parameter name. */
export class ParameterError extends RyokanError {
  readonly errors: Readonly<Record<string, string>>;
  /** Like `errors`, but with message IDs. */
  readonly texts: Readonly<Record<string, AnyText>>;
  constructor(errors: Readonly<Record<string, AnyText>>, message: AnyText = verificationFailed) {
    super('parameter', message);
    this.errors = inEnglish(errors);
    this.texts = errors;
  }
}

/** Converts messages by parameter name to plain English strings without IDs. */
export const inEnglish = (texts: Readonly<Record<string, AnyText>>): Record<string, string> =>
  Object.fromEntries(Object.entries(texts).map(([key, text]) => [key, String(text)]));

const statusByCode: Readonly<Record<ErrorCode, number>> = {
  parameter: 400,
  protocol: 506,
  unauthenticated: 401,
  forbidden: 403,
  'too-many': 429,
  'not-found': 500,
  exists: 500,
  conflict: 500,
  locked: 500,
  state: 500,
  unsupported: 500,
  'no-space': 500,
  'not-implemented': 501,
  unavailable: 595,
  failed: 500,
};

/** Returns the HTTP status for an error, or 500 if the error is unexpected. */
export function httpStatus(error: unknown): number {
  return error instanceof RyokanError ? statusByCode[error.code] : 500;
}

/** Returns the English message of any thrown value. */
export function messageOf(error: unknown): string {
  return error instanceof Error ? error.message : String(error);
}

/** Returns the message of any thrown value, with its ID if it has one. */
export function textOf(error: unknown): AnyText {
  if (error instanceof RyokanError && error.text) return error.text;
  // Any write can meet a file system that the kernel has made read-only, so no single caller explains it.
  if (error instanceof Error && 'code' in error && error.code === 'EROFS' && 'path' in error)
    return msg`[api.readOnlyFileSystem] cannot write to ${String(error.path)}: its file system is read-only. This often follows a disk error, so check the disk, and then mount it writable`;
  return messageOf(error);
}

/** Like `textOf`, for places such as a task log, which show no separate messages for invalid parameters. */
export const reasonOf = (error: unknown): AnyText =>
  error instanceof ParameterError && error.text === verificationFailed && Object.keys(error.texts).length > 0
    ? joinTexts(Object.values(error.texts), '; ')
    : textOf(error);

/**
 * IDs of the errors for a confirmation that came too early: either the connection was opened before the
 * change, or the change has not taken effect yet.
 */
const prematureConfirmationIds: ReadonlySet<string | undefined> = new Set([
  'network.oldConnection',
  'network.stillLoading',
]);

/**
 * Returns true if a confirmation came too early. Nothing was changed, and the client should retry over a new
 * connection.
 */
export const isPrematureConfirmation = (error: unknown): boolean =>
  error instanceof RyokanError && prematureConfirmationIds.has(error.text?.id);

/**
 * Returns the error for a client digest that does not match the current config. Clients match on this
 * wording.
 */
export function digestMismatch(): RyokanError {
  return new RyokanError(
    'conflict',
    msg`[config.modified] detected modified configuration - file changed by other user? Try again.`,
  );
}

/** Returns the error for a missing privilege. Clients match on this wording. */
export function forbidden(path: string, privileges: readonly string[]): RyokanError {
  return new RyokanError(
    'forbidden',
    msg`[access.missingPrivilege] Permission check failed (${path}, ${privileges.join('|')})`,
  );
}

/** Returns true if the call would succeed after a new login. Nothing was changed. */
export const needsNewLogin = (error: unknown): boolean =>
  error instanceof RyokanError && error.text?.id === 'access.loginNotRecent';
