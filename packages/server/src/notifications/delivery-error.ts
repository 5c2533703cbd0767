import { RyokanError } from '@ryokan/api/errors.ts';
import type { AnyText } from '@ryokan/api/text.ts';

export interface Failure {
  /** True if another attempt would fail in the same way until the configuration changes. */
  readonly isPermanent: boolean;
  /** The delay that the server asked for. */
  readonly retryAfterMs?: number | undefined;
  /** Email recipients that were rejected for good, and for now. The others have received the message. */
  readonly refused?: readonly string[];
  readonly deferred?: readonly string[];
}

/** A failed delivery. The message never contains a secret of the target. */
export class DeliveryError extends RyokanError {
  constructor(
    message: AnyText,
    readonly failure: Failure,
  ) {
    super('failed', message);
  }
}
