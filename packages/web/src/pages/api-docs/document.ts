/**
 * Loads the API's OpenAPI 3.1 document and declares the subset that the reference pages use, including the
 * extensions from packages/api/src/openapi.ts.
 */
import { ApiError } from '@ryokan/api/client.ts';
import type { Permission, Verb } from '@ryokan/api/method.ts';
import { type UseQueryResult, useQuery } from '@tanstack/react-query';

/** JSON Schema 2020-12. */
export interface Schema {
  readonly $ref?: string;
  readonly type?: string | readonly string[];
  readonly description?: string;
  /** Name of an API-specific format, such as `pve-vmid`. */
  readonly format?: string;
  readonly enum?: readonly unknown[];
  readonly const?: unknown;
  readonly default?: unknown;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly items?: Schema;
  readonly properties?: Readonly<Record<string, Schema>>;
  readonly patternProperties?: Readonly<Record<string, Schema>>;
  readonly additionalProperties?: boolean | Schema;
  readonly required?: readonly string[];
  readonly anyOf?: readonly Schema[];
  readonly oneOf?: readonly Schema[];
  readonly allOf?: readonly Schema[];
  /** Display name for a series of numbered parameters, such as `net[n]` for `net0`, `net1` and so on. */
  readonly 'x-family'?: string;
  /** Schema of the fields in a property string (`key=value,…`). */
  readonly 'x-property-string'?: Schema;
  /** Another parameter that this parameter requires. */
  readonly 'x-requires'?: string;
  /** Whether the `key=` prefix may be omitted for this field. */
  readonly 'x-default-key'?: true;
  /** Name of the field that this alias refers to. */
  readonly 'x-alias'?: string;
}

type Content = Readonly<Record<string, { readonly schema?: Schema }>>;

export interface DocumentParameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required?: boolean;
  readonly description?: string;
  readonly schema: Schema;
}

export interface DocumentOperation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly summary: string;
  /** The first paragraph describes the purpose. The rest repeats the information in the extension fields. */
  readonly description: string;
  readonly security: readonly Readonly<Record<string, unknown>>[];
  /** Parameters shared by many operations are references to `components`. */
  readonly parameters?: readonly (DocumentParameter | { readonly $ref: string })[];
  readonly requestBody?: { readonly content: Content };
  readonly responses: Readonly<Record<string, { readonly content?: Content }>>;
  readonly 'x-permission'?: Permission;
  readonly 'x-cli'?: { readonly command: string; readonly args?: readonly string[] };
  readonly 'x-task'?: string;
  readonly 'x-extension'?: true;
}

export interface ApiDocument {
  readonly paths: Readonly<Record<string, Readonly<Record<Lowercase<Verb>, DocumentOperation | undefined>>>>;
  readonly components: {
    readonly schemas: Readonly<Record<string, Schema>>;
    readonly parameters?: Readonly<Record<string, DocumentParameter>>;
  };
}

export const documentUrl = '/api2/openapi.json';

async function load(signal: AbortSignal): Promise<ApiDocument> {
  const response = await fetch(documentUrl, { signal }).catch((cause: unknown) => {
    throw new ApiError(0, `${documentUrl} cannot be loaded`, {}, { cause });
  });
  if (!response.ok) throw new ApiError(response.status, `${documentUrl}: ${response.statusText}`);
  return (await response.json()) as ApiDocument;
}

/**
 * Loads the server's OpenAPI document. It is cached indefinitely, because it changes only with the server
 * version.
 */
export function useApiDocument(): UseQueryResult<ApiDocument, Error> {
  return useQuery({
    queryKey: ['openapi'],
    queryFn: ({ signal }) => load(signal),
    staleTime: Number.POSITIVE_INFINITY,
  });
}
