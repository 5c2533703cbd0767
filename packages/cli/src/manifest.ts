/**
 * Compact form of the method registry for the CLI. It is generated at build time (manifest-build.ts), so that
 * the CLI does not have to construct every schema at startup. One file holds the data for parsing, and a
 * second file holds the texts for help and completion.
 */
export type Verb = 'GET' | 'POST' | 'PUT' | 'DELETE';

export type ParamType = 'string' | 'integer' | 'number' | 'boolean' | 'array';

/** Parameter definition. Identical definitions are stored once and referenced by index. */
export interface ParamDef {
  readonly type: ParamType;
  /** Named format of the API, such as `pve-vmid`; names ending in `-list` take several values. */
  readonly format?: string;
  readonly enum?: readonly string[];
  /** Number of valid indexes of a numbered parameter. For example, `net[n]` with 32 accepts net0 to net31. */
  readonly family?: number;
}

/** Shape of a method's result. `fields` lists the columns of a list or the keys of an object, in order. */
export interface ResultShape {
  readonly kind: 'none' | 'value' | 'object' | 'list';
  readonly fields?: readonly ResultField[];
}

export interface ResultField {
  readonly name: string;
  /** Formatter for text output: bytes, timestamp, duration, fraction or plain. */
  readonly renderer?: string;
}

export interface CliMethod {
  readonly id: string;
  readonly verb: Verb;
  /** Path below /api2/json, with `{param}` placeholders. */
  readonly path: string;
  /** Maps each parameter name, including path parameters, to an index into `defs`. */
  readonly params: Readonly<Record<string, number>>;
  readonly required?: readonly string[];
  /** The method starts a task and returns its UPID. */
  readonly task?: true;
  /** Passes unknown parameters through. */
  readonly open?: true;
  readonly transport?: 'upload' | 'websocket' | 'events';
  readonly result: ResultShape;
  /** Command name, such as `qm disk resize`. A method without a name can only be called by its path. */
  readonly command?: string;
  readonly args?: readonly string[];
  readonly aliases?: readonly string[];
  readonly columns?: readonly string[];
  readonly ifEmpty?: string;
}

export interface CliManifest {
  readonly version: string;
  /** The command names and aliases of all methods. A hand-written command needs no other part of the manifest. */
  readonly commands: readonly string[];
  readonly aliases: readonly string[];
  readonly defs: readonly ParamDef[];
  readonly methods: readonly CliMethod[];
}

/** Help texts for the `ParamDef` with the same index. */
export interface ParamHelp {
  readonly description?: string;
  readonly default?: string;
  readonly minimum?: number;
  readonly maximum?: number;
  readonly maxLength?: number;
  readonly pattern?: string;
  /** Syntax of a property string, such as `[file=]<volume> [,cache=<none|...>]`. */
  readonly synopsis?: string;
}

export interface CliHelp {
  readonly defs: readonly ParamHelp[];
  /** Description of each method, in manifest order. */
  readonly methods: readonly string[];
}

export type Params = Readonly<Record<string, ParamDef>>;

/** Returns the parameter definitions of a method, keyed by name. */
export function paramsOf(manifest: CliManifest, method: CliMethod): Params {
  const params: Record<string, ParamDef> = {};
  for (const [name, index] of Object.entries(method.params)) {
    const def = manifest.defs[index];
    if (def) params[name] = def;
  }
  return params;
}

/**
 * Returns the key in `params` for an option name. The key is the name itself, except for numbered options:
 * `net3` has the key `net[n]`.
 */
export function paramKey(params: Params, name: string): string | undefined {
  if (Object.hasOwn(params, name)) return name.endsWith(']') ? undefined : name;
  const match = /^(.*\D)(0|[1-9]\d*)$/.exec(name);
  if (!match) return undefined;
  const key = `${match[1]}[n]`;
  const family = Object.hasOwn(params, key) ? params[key]?.family : undefined;
  return family !== undefined && Number(match[2]) < family ? key : undefined;
}

export interface PathMatch {
  readonly method: CliMethod;
  /** Decoded values of the path parameters. */
  readonly values: Readonly<Record<string, string>>;
}

/** Path parameters that consume the rest of the path, including slashes. */
const restOfPath = new Set(['volume', 'cidr']);

/** Splits an API path into segments, ignoring repeated and trailing slashes. */
export function pathSegments(path: string): string[] {
  return path.split('/').filter((part) => part !== '');
}

/**
 * Matches `segments` against a path template. Returns the path parameter values, or undefined if there is no
 * match.
 */
export function matchTemplate(
  template: string,
  segments: readonly string[],
): Record<string, string> | undefined {
  const parts = pathSegments(template);
  const values: Record<string, string> = {};
  for (const [i, part] of parts.entries()) {
    const segment = segments[i];
    if (segment === undefined) return undefined;
    if (!part.startsWith('{')) {
      if (part !== segment) return undefined;
      continue;
    }
    const name = part.slice(1, -1);
    if (restOfPath.has(name) && i === parts.length - 1) {
      values[name] = segments.slice(i).join('/');
      return values;
    }
    values[name] = segment;
  }
  return segments.length === parts.length ? values : undefined;
}

/**
 * Returns the methods that match a path, at most one per verb. A literal segment takes precedence over a
 * `{param}` placeholder.
 */
export function methodsAt(manifest: CliManifest, path: string): PathMatch[] {
  const segments = pathSegments(path);
  const found = new Map<Verb, PathMatch>();
  for (const method of manifest.methods) {
    const values = matchTemplate(method.path, segments);
    if (!values) continue;
    const other = found.get(method.verb);
    if (!other || Object.keys(values).length < Object.keys(other.values).length) {
      found.set(method.verb, { method, values });
    }
  }
  return [...found.values()];
}
