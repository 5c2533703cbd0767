/** A record as an IPAM or DNS server has it. The publisher decides which of the operations it may use. */
import type { AnyText } from '@ryokan/api/text.ts';

export type RemoteRecord =
  | { readonly state: 'absent'; create(): Promise<unknown> }
  | { readonly state: 'present'; update(): Promise<unknown>; remove(): Promise<unknown> }
  | { readonly state: 'unavailable'; readonly reason: AnyText };

/** The record does not exist and cannot be created. */
export const unavailableRecord = (reason: AnyText): RemoteRecord => ({ state: 'unavailable', reason });
