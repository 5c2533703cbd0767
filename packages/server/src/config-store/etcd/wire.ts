/**
 * Types for the parts of etcd's v3 JSON API that the store uses (etcd documentation, "gRPC gateway"). Keys
 * and values are base64, 64-bit numbers are strings, and zero or empty fields are omitted.
 */

export interface Header {
  readonly cluster_id?: string;
  /** Revision of the key space at the time of the response. */
  readonly revision?: string;
}

export interface KeyValue {
  readonly key: string;
  readonly value?: string;
  readonly create_revision?: string;
  readonly mod_revision?: string;
}

/** The half-open key range [`key`, `range_end`), or just `key` if `range_end` is omitted. */
export interface Range {
  readonly key: string;
  readonly range_end?: string;
}

export interface RangeRequest extends Range {
  readonly limit?: string;
  readonly revision?: string;
  /** Serves the read from the contacted member's local state, without quorum. */
  readonly serializable?: boolean;
  readonly keys_only?: boolean;
  readonly count_only?: boolean;
  readonly sort_target?: 'MOD';
  readonly sort_order?: 'DESCEND';
}

export interface RangeResponse {
  readonly header?: Header;
  readonly kvs?: readonly KeyValue[];
  readonly count?: string;
  readonly more?: boolean;
}

export interface Compare {
  readonly key: string;
  readonly target: 'MOD' | 'CREATE' | 'VALUE';
  readonly result: 'EQUAL' | 'LESS';
  readonly mod_revision?: string;
  readonly create_revision?: string;
  readonly value?: string;
}

export type RequestOperation =
  | { readonly request_range: RangeRequest }
  | { readonly request_put: { readonly key: string; readonly value: string } }
  | { readonly request_delete_range: Range };

export interface TransactionRequest {
  readonly compare: readonly Compare[];
  readonly success: readonly RequestOperation[];
  readonly failure: readonly RequestOperation[];
}

export interface TransactionResponse {
  readonly header?: Header;
  readonly succeeded?: boolean;
  readonly responses?: readonly { readonly response_range?: RangeResponse }[];
}

export interface WatchRequest {
  readonly create_request: Range & {
    readonly start_revision: string;
    /** Requests periodic empty responses that keep the resume revision current. */
    readonly progress_notify: true;
    /** Splits large responses into parts. All but the last part have `fragment` set. */
    readonly fragment: true;
  };
}

export interface WatchResponse {
  readonly header?: Header;
  readonly created?: boolean;
  readonly canceled?: boolean;
  /** The oldest available revision. Set if the watch was canceled because its events have been compacted. */
  readonly compact_revision?: string;
  readonly cancel_reason?: string;
  readonly fragment?: boolean;
  readonly events?: readonly { readonly type?: 'DELETE'; readonly kv?: KeyValue }[];
}

/** One line of a streamed response. */
export interface StreamLine {
  readonly result?: WatchResponse;
  readonly error?: { readonly message?: string; readonly grpc_code?: number };
}

/** The gRPC status codes that Ryokan handles (grpc.io, "Status codes"). */
export const grpcCode = {
  canceled: 1,
  invalidArgument: 3,
  deadlineExceeded: 4,
  notFound: 5,
  resourceExhausted: 8,
  outOfRange: 11,
  unavailable: 14,
} as const;

export function encode(text: string): string {
  return Buffer.from(text).toString('base64');
}

export function decode(base64: string | undefined): string {
  return Buffer.from(base64 ?? '', 'base64').toString();
}

export function toNumber(value: string | undefined): number {
  return Number(value ?? 0);
}

/** Returns the range of all keys that start with `prefix`. The prefix must end in an ASCII character. */
export function keysUnder(prefix: string): Required<Range> {
  const end = prefix.slice(0, -1) + String.fromCharCode(prefix.charCodeAt(prefix.length - 1) + 1);
  return { key: encode(prefix), range_end: encode(end) };
}
