/** API requests as plain data, so that a dialog can show the request that it would send without sending it. */
import type { Method, ParamsOf, ResultOf } from '@ryokan/api/method.ts';
import { api } from './session.ts';

export interface ApiRequest<R = unknown> {
  readonly method: Method;
  readonly params: Readonly<Record<string, unknown>>;
  /** Carries the type of the result. It is never set. */
  readonly result?: R;
}

type Skipped = false | undefined;
export type Requests<R = unknown> = ApiRequest<R> | Skipped | readonly (ApiRequest | Skipped)[];

/** An optional parameter may be undefined, in which case it is not sent. */
type Sparse<P> = { [K in keyof P]: undefined extends P[K] ? P[K] | undefined : P[K] };

export const requestOf = <M extends Method>(
  method: M,
  params: Sparse<ParamsOf<M>>,
): ApiRequest<ResultOf<M>> => ({ method, params });

/** Adds parameters that are known only when the request is sent, such as the current digest. */
export const withParams = (request: ApiRequest, params: object = {}): ApiRequest => ({
  ...request,
  params: { ...request.params, ...params },
});

export const requestList = (requests: Requests): ApiRequest[] =>
  [requests].flat().flatMap((request) => request || []);

/** Sends the requests in order, stops at the first error, and returns the result of the last one. */
export async function sendRequests<R>(requests: Requests<R>): Promise<R> {
  let result: unknown;
  for (const { method, params } of requestList(requests)) result = await api.call(method, params);
  return result as R;
}
