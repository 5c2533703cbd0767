/**
 * A snapshot of everything that clients rely on, in a form that can be stored and compared. It covers the API
 * operations with their parameters, accepted values and results, as well as the CLI commands.
 */
import type { Method } from '@ryokan/api/method.ts';
import { propertyStringFields } from '@ryokan/api/schema/property-string.ts';
import type { TSchema } from '@ryokan/api/schema/types.ts';

/** A schema without its descriptions. Nested schemas are indexes into `InterfaceSnapshot.shapes`. */
export interface Shape {
  readonly type?: string;
  readonly format?: string;
  readonly enum?: readonly unknown[];
  readonly minimum?: number;
  readonly maximum?: number;
  readonly minLength?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  readonly default?: unknown;
  /** Another parameter that must be given together with this one. */
  readonly requires?: string;
  readonly items?: number;
  /**
   * Fields of an object or a property string. Numbered fields appear once, as `net[n]`, with their `count`.
   */
  readonly fields?: Readonly<Record<string, number>>;
  readonly required?: readonly string[];
  readonly count?: number;
}

export interface OperationSnapshot {
  readonly params: number;
  readonly returns: number;
  /** Set to 0 if API tokens cannot call the operation. */
  readonly tokens?: 0;
  readonly task?: 1;
}

export interface CommandSnapshot {
  readonly args: readonly string[];
  /** Maps option names to their types. */
  readonly options: Readonly<Record<string, string>>;
  readonly required: readonly string[];
  readonly aliases?: readonly string[];
}

export interface InterfaceSnapshot {
  readonly shapes: readonly Shape[];
  /** Keyed by HTTP method and path. */
  readonly operations: Readonly<Record<string, OperationSnapshot>>;
  /** Keyed by command name, such as `qm start`. */
  readonly commands: Readonly<Record<string, CommandSnapshot>>;
}

/** The subset of a command definition that the snapshot needs. The full type is in packages/cli. */
export interface Command {
  readonly spec: {
    readonly words: string;
    readonly args: readonly string[];
    readonly params: Readonly<Record<string, { readonly type: string }>>;
    readonly required: readonly string[];
  };
  readonly aliases: readonly string[];
}

export function createInterfaceSnapshot(
  methods: readonly Method[],
  commands: readonly Command[],
): InterfaceSnapshot {
  const shapes = new Shapes();
  const operations = methods.map(
    (method) => [`${method.verb} ${method.path}`, operation(method, shapes)] as const,
  );
  return {
    shapes: shapes.all,
    operations: Object.fromEntries(operations.sort(([a], [b]) => (a < b ? -1 : 1))),
    commands: Object.fromEntries(commands.map((command) => [command.spec.words, commandSnapshot(command)])),
  };
}

const operation = (method: Method, shapes: Shapes): OperationSnapshot => ({
  params: shapes.add(method.params),
  returns: shapes.add(method.returns),
  ...(method.allowToken === false ? { tokens: 0 } : {}),
  ...(method.task ? { task: 1 } : {}),
});

const commandSnapshot = ({ spec, aliases }: Command): CommandSnapshot => ({
  args: spec.args,
  options: Object.fromEntries(Object.entries(spec.params).map(([name, { type }]) => [name, type])),
  required: spec.required,
  ...(aliases.length > 0 ? { aliases } : {}),
});

const copiedKeywords = [
  ...[
    'type',
    'format',
    'enum',
    'minimum',
    'maximum',
    'minLength',
    'maxLength',
    'pattern',
    'default',
    'requires',
  ],
] as const;

/** Deduplicates schemas, because commands such as qm create and qm set share hundreds of them. */
class Shapes {
  readonly all: Shape[] = [];
  readonly #places = new Map<string, number>();

  add(schema: TSchema, count?: number): number {
    const fields = propertyStringFields(schema) ?? schema;
    const shape: Shape = {
      ...Object.fromEntries(
        copiedKeywords.filter((key) => schema[key] !== undefined).map((key) => [key, schema[key]]),
      ),
      ...(schema.items ? { items: this.add(schema.items as TSchema) } : {}),
      ...(fields.properties ? { fields: this.#fields(fields.properties as Record<string, TSchema>) } : {}),
      ...(fields.required?.length ? { required: fields.required as string[] } : {}),
      ...(count === undefined ? {} : { count }),
    };
    const key = JSON.stringify(shape);
    const index = this.#places.get(key) ?? this.all.push(shape) - 1;
    this.#places.set(key, index);
    return index;
  }

  #fields(properties: Readonly<Record<string, TSchema>>): Record<string, number> {
    const counts = new Map<unknown, number>();
    for (const { family } of Object.values(properties)) counts.set(family, (counts.get(family) ?? 0) + 1);
    const fields: Record<string, number> = {};
    for (const [name, schema] of Object.entries(properties)) {
      const key = schema.family ? `${schema.family}[n]` : name;
      fields[key] ??= this.add(schema, schema.family ? counts.get(schema.family) : undefined);
    }
    return fields;
  }
}
