/** A presenter formats the result of one method for a terminal. */
import type { ParamValues } from '../arguments.ts';
import type { CliMethod } from '../manifest.ts';
import type { Session } from '../session.ts';

export interface PresenterContext {
  readonly session: Session;
  readonly params: ParamValues;
  readonly method: CliMethod;
}

/** Formats a result as text. Returns undefined to fall back to the generic renderer. */
export type Presenter<S = PresenterContext> = (data: unknown, context: S) => string | undefined;
