/**
 * Creates the `Call` object, which the dispatcher passes to a handler to describe the caller and its
 * permissions.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Privilege } from '@ryokan/api/privileges.ts';
import { rootUser } from '../access/user-config.ts';
import type { Services } from '../node/services.ts';
import type { Call } from './handler-table.ts';

const always = () => true;

/** Origin of a call. `source.signal` is read lazily, only when a handler accesses the signal. */
export interface CallSource
  extends Pick<
    Call,
    | 'user'
    | 'remote'
    | 'connectedAt'
    | 'session'
    | 'host'
    | 'isForwarded'
    | 'agent'
    | 'wantsCookie'
    | 'confirms'
    | 'waitMs'
    | 'uploadSize'
  > {
  readonly source: { readonly signal: AbortSignal };
  /** Defaults to always true. */
  readonly isLoggedIn?: () => boolean;
  /** Defaults to always true. */
  readonly isStillValid?: () => boolean;
}

/** A class, because V8 builds a slow dictionary object for every object literal that has a getter. */
class LazySignal {
  readonly #source: CallSource['source'];

  constructor(source: CallSource['source']) {
    this.#source = source;
  }

  get signal(): AbortSignal {
    return this.#source.signal;
  }
}

/** Creates the caller context for a handler. */
export function createCall(services: Services, from: CallSource): Call {
  const { access } = services;
  const { user, source, isLoggedIn = always, isStillValid = always, ...rest } = from;
  const isRoot = user === rootUser;
  const holds = (held: ReadonlySet<Privilege>, privileges: readonly Privilege[], any: boolean) =>
    any
      ? privileges.some((privilege) => held.has(privilege))
      : privileges.every((privilege) => held.has(privilege));
  const can = (path: string, privileges: readonly Privilege[], any = false): boolean =>
    isRoot || holds(access.privileges(user, path), privileges, any);
  return Object.assign(new LazySignal(source), rest, {
    user,
    isRoot,
    isLoggedIn,
    isStillValid,
    can,
    authorize(path, privileges, any = false) {
      if (can(path, privileges, any)) return;
      throw new RyokanError('forbidden', `Permission check failed (${path}, ${privileges.join('|')})`);
    },
    canEverywhere: (privileges, any = false) =>
      isRoot || holds(access.privilegesEverywhere(user), privileges, any),
  } satisfies Partial<Call>);
}
