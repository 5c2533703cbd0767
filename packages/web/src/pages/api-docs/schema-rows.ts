/** Converts a schema to table rows, each with a name, type, limits, description and nested rows. */
import type { ApiDocument, Schema } from './document.ts';

export interface Row {
  /** Field name. Numbered fields such as `net0` and `net1` share one name of the form `net[n]`. */
  readonly name: string;
  readonly required: boolean;
  /** Location in the request. Set only for parameters. */
  readonly place?: 'path' | 'query' | 'header' | 'body';
  readonly description: string;
  /** Schema from which the displayed type, such as `integer` or `list of strings`, is derived. */
  readonly schema: Schema;
  /** Syntax of a property string, if the description includes it. */
  readonly form?: string;
  /** Fields of an object, of an array's items or of a property string. Empty for scalar values. */
  readonly fields: readonly Row[];
}

/** Nesting limit that guards against recursive schemas. It exceeds the depth of any real API result. */
const maxDepth = 6;

/** Resolves a `$ref` to its component. Other schemas are returned unchanged. */
export function resolve(schema: Schema, document: ApiDocument): Schema {
  if (schema.$ref === undefined) return schema;
  const { $ref, ...siblings } = schema;
  const found = document.components.schemas[$ref.slice($ref.lastIndexOf('/') + 1)];
  return found ? resolve({ ...found, ...siblings }, document) : siblings;
}

/**
 * Returns the fields of an object or an array of objects, in document order. Additional properties come last.
 */
export function rowsOf(schema: Schema, document: ApiDocument, depth = 0): Row[] {
  const object = itemSchemaOf(resolve(schema, document), document);
  if (depth > maxDepth) return [];
  const required = new Set(object.required ?? []);
  const named = Object.entries(object.properties ?? {});
  const families = Object.entries(object.patternProperties ?? {}).map(
    ([pattern, property]) => [resolve(property, document)['x-family'] ?? pattern, property] as const,
  );
  const others = typeof object.additionalProperties === 'object' ? object.additionalProperties : undefined;
  const isAnyName = (name: string) => name === '^(.*)$';
  return [
    ...[...named, ...families].map(([name, property]) =>
      row(isAnyName(name) ? '*' : name, property, required.has(name), document, depth),
    ),
    ...(others ? [row('*', others, false, document, depth)] : []),
  ];
}

/** Returns the item schema of an array. Other schemas are returned unchanged. */
function itemSchemaOf(schema: Schema, document: ApiDocument): Schema {
  return schema.items ? itemSchemaOf(resolve(schema.items, document), document) : schema;
}

function row(name: string, given: Schema, required: boolean, document: ApiDocument, depth: number): Row {
  const schema = resolve(given, document);
  const [, description = '', form] = /^(.*?)(?:\s*Form: `([^`]*)`)?$/s.exec(schema.description ?? '') ?? [];
  const fields = schema['x-property-string']
    ? rowsOf(schema['x-property-string'], document, depth + 1).filter(
        ({ schema: fieldSchema }) => fieldSchema['x-alias'] === undefined,
      )
    : rowsOf(schema, document, depth + 1);
  return { name, required, description, schema, ...(form ? { form } : {}), fields };
}

/** Moves required rows to the front and otherwise preserves the order. */
export function sortRows(rows: readonly Row[]): Row[] {
  return [...rows.filter((entry) => entry.required), ...rows.filter((entry) => !entry.required)];
}

/** Returns the JSON type name. Unions are formatted as `a | b`. */
export function typeName(schema: Schema, listOf: (items: string) => string): string {
  if (schema['x-property-string']) return 'string';
  const choices = schema.anyOf ?? schema.oneOf;
  if (choices) return [...new Set(choices.map((choice) => typeName(choice, listOf)))].join(' | ');
  if (schema.const !== undefined) return JSON.stringify(schema.const);
  if (schema.type === 'array') return schema.items ? listOf(typeName(schema.items, listOf)) : 'array';
  if (typeof schema.type === 'string') return schema.type;
  return schema.type?.join(' | ') ?? (schema.properties ? 'object' : 'any');
}

/**
 * Formats the numeric limits, such as `100 – 999999999` or `≥ 1`. A union uses the limits of its first type.
 * Returns undefined if there are no limits.
 */
export function rangeText(schema: Schema): string | undefined {
  const { minimum, maximum } = schema.anyOf?.[0] ?? schema;
  if (minimum !== undefined && maximum !== undefined) return `${minimum} – ${maximum}`;
  if (minimum !== undefined) return `≥ ${minimum}`;
  return maximum === undefined ? undefined : `≤ ${maximum}`;
}

/** Formats the default value. Booleans are shown as 1 and 0. */
export function defaultText(schema: Schema): string | undefined {
  const value = schema.default;
  if (value === undefined) return undefined;
  if (typeof value === 'boolean') return value ? '1' : '0';
  return typeof value === 'string' ? value : JSON.stringify(value);
}
