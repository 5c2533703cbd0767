/**
 * Parses the arguments of a command: `--key value`, `--key=value`, `-key value` and positional arguments.
 * Everything after `--` is positional. Option names can be abbreviated to a unique prefix. A boolean can be
 * written as `--start`, `--start 0` or `--no-start`. Values are not validated here, because the server does
 * that.
 */

import { flagValue } from '@ryokan/api/command-line/flags.ts';
import { nearest } from '@ryokan/api/nearest.ts';
import type { CommandSpec, CommonOption } from './command.ts';
import { argumentLabel, commonOptions, shortOptions } from './command.ts';
import { UsageError } from './errors.ts';
import { type ParamDef, type Params, paramKey } from './manifest.ts';

export type ParamValues = Record<string, string | string[]>;

export interface ParsedArguments {
  readonly params: ParamValues;
  readonly options: Partial<Record<CommonOption, string>>;
  /**
   * Secret parameters to prompt for, because they were passed without a value or are required but missing.
   */
  readonly prompts: readonly string[];
}

interface ResolvedOption {
  readonly name: string;
  readonly def: ParamDef;
  readonly common: boolean;
  readonly negated?: boolean;
}

/** Returns true for parameters whose values should stay out of the shell history. */
export const isSecret = (name: string): boolean =>
  /^((ci)?password|join-token|pairing-code|token|webhook-url|response-url|oauth2-(client-secret|refresh-token))$/.test(
    name,
  );

export function parseArguments(spec: CommandSpec, argv: readonly string[]): ParsedArguments {
  const reader = new ArgumentReader(spec, argv);
  reader.read();
  return reader;
}

class ArgumentReader implements ParsedArguments {
  readonly params: ParamValues = {};
  readonly options: Partial<Record<CommonOption, string>> = {};
  readonly prompts: string[] = [];
  private readonly positional: string[] = [];
  private position = 0;
  private readonly spec: CommandSpec;
  private readonly argv: readonly string[];

  constructor(spec: CommandSpec, argv: readonly string[]) {
    this.spec = spec;
    this.argv = argv;
  }

  read(): void {
    while (this.position < this.argv.length) {
      const word = this.argv[this.position++] as string;
      if (this.spec.endsWithCommand && this.positional.length === this.spec.args.length) {
        this.positional.push(word, ...this.argv.slice(this.position));
        break;
      }
      if (word === '--') {
        this.positional.push(...this.argv.slice(this.position));
        break;
      }
      if (isOption(word)) this.option(word);
      else this.positional.push(word);
    }
    this.assignPositional();
    this.addSecretPrompts();
  }

  /** Adds a prompt for each missing required secret, as if `--password` had been passed without a value. */
  private addSecretPrompts(): void {
    for (const name of this.spec.required) {
      if (isSecret(name) && !(name in this.params) && !this.prompts.includes(name)) this.prompts.push(name);
    }
  }

  private option(word: string): void {
    const equals = word.indexOf('=');
    const name = (equals < 0 ? word : word.slice(0, equals)).replace(/^--?/, '');
    const found = this.find(name);
    const attached = equals < 0 ? undefined : word.slice(equals + 1);
    if (found.negated) {
      if (attached !== undefined) throw new UsageError(`option '${word}' takes no value`, this.spec.words);
      this.set(found, '0');
    } else if (found.def.type === 'boolean') {
      this.set(found, attached === undefined ? this.followingBoolean() : (flagValue(attached) ?? attached));
    } else if (attached !== undefined) this.set(found, attached);
    else this.valueOf(found, word);
  }

  private valueOf(found: ResolvedOption, word: string): void {
    const next = this.argv[this.position];
    const missing = next === undefined || (next.startsWith('--') && this.isKnownOption(next));
    if (!missing) {
      this.position++;
      this.set(found, next);
    } else if (!found.common && isSecret(found.name)) this.prompts.push(found.name);
    else throw new UsageError(`option '${word}' needs a value`, this.spec.words);
  }

  private followingBoolean(): string {
    const value = flagValue(this.argv[this.position]);
    if (value === undefined) return '1';
    this.position++;
    return value;
  }

  private find(name: string): ResolvedOption {
    const found = lookUp(this.spec, name) ?? this.abbreviated(name);
    if (found) return found;
    const known = [...Object.keys(this.spec.params), ...Object.keys(commonOptions)];
    const hints = nearest(name, known).map((suggestion) => `--${suggestion}`);
    const hint = hints.length > 0 ? `; did you mean ${hints.join(' or ')}?` : '';
    throw new UsageError(`unknown option '--${name}'${hint}`, this.spec.words);
  }

  /** Resolves an abbreviated option name. Throws `UsageError` if the prefix is ambiguous. */
  private abbreviated(name: string): ResolvedOption | undefined {
    const own = optionsWithPrefix(optionNames(this.spec.params), name);
    const matches = own.length > 0 ? own : optionsWithPrefix(Object.keys(commonOptions), name);
    if (matches.length > 1) {
      const listed = matches.slice(0, 5).map((optionName) => `--${optionName}`);
      const more = matches.length > listed.length ? ' and others' : '';
      throw new UsageError(`option '--${name}' is ambiguous: ${listed.join(', ')}${more}`, this.spec.words);
    }
    const [match] = matches;
    if (match !== undefined) return lookUp(this.spec, match);
    const positive = name.startsWith('no-') ? this.abbreviated(name.slice(3)) : undefined;
    return positive?.def.type === 'boolean' ? { ...positive, negated: true } : undefined;
  }

  private isKnownOption(word: string): boolean {
    return lookUp(this.spec, word.slice(2).split('=', 1)[0] as string) !== undefined;
  }

  private set(found: ResolvedOption, value: string): void {
    const { name, def } = found;
    if (found.common) {
      this.options[name as CommonOption] = value;
      return;
    }
    const before = this.params[name];
    const several = def.type === 'array' || def.format?.endsWith('-list') === true;
    if (before === undefined) this.params[name] = def.type === 'array' ? [value] : value;
    else if (several) this.params[name] = [...(Array.isArray(before) ? before : [before]), value];
    // A container's variables are separated by NUL characters, which an argument cannot contain.
    else if (name === 'env') this.params[name] = `${before}\0${value}`;
    else throw new UsageError(`option '--${name}' is given more than once`, this.spec.words);
  }

  private assignPositional(): void {
    const { args, params, words } = this.spec;
    for (const [i, name] of args.entries()) {
      const isLast = i === args.length - 1;
      const takesSeveral = params[name]?.type === 'array' || params[name]?.format?.endsWith('-list');
      const values = isLast && takesSeveral ? this.positional.splice(0) : [];
      const value = values.length > 0 ? values : this.positional.shift();
      if (value === undefined) break;
      if (name in this.params) {
        throw new UsageError(`'${name}' is given both by position and as an option`, words);
      }
      this.params[name] = value;
    }
    if (this.positional.length > 0) {
      throw new UsageError(`too many arguments: ${this.positional.join(' ')}`, words);
    }
  }
}

function lookUp(spec: CommandSpec, name: string): ResolvedOption | undefined {
  const long = name.length === 1 ? spec.short?.[name] : undefined;
  if (long) return lookUp(spec, long);
  const own = ownParam(spec.params, name);
  if (own) return { name, def: own, common: false };
  const short = Object.hasOwn(shortOptions, name) ? shortOptions[name] : undefined;
  const common = Object.hasOwn(commonOptions, name) ? (name as CommonOption) : short;
  if (common) return { name: common, def: commonOptions[common], common: true };
  if (name.startsWith('no-')) {
    const positive = lookUp(spec, name.slice(3));
    if (positive?.def.type === 'boolean' && !positive.negated) return { ...positive, negated: true };
  }
  return spec.open && /^[a-z]/i.test(name) ? { name, def: { type: 'string' }, common: false } : undefined;
}

/** Returns all option names. Numbered options such as `net[n]` are expanded to `net0`, `net1` and so on. */
const optionNames = (params: Params): string[] =>
  Object.entries(params).flatMap(([key, { family }]) =>
    family === undefined ? [key] : Array.from({ length: family }, (_, i) => key.replace('[n]', String(i))),
  );

function optionsWithPrefix(names: readonly string[], text: string): string[] {
  const wanted = text.toLowerCase();
  const exact = names.filter((name) => name.toLowerCase() === wanted);
  return exact.length > 0 ? exact : names.filter((name) => name.toLowerCase().startsWith(wanted));
}

function ownParam(params: Params, name: string): ParamDef | undefined {
  const key = paramKey(params, name);
  return key === undefined ? undefined : params[key];
}

/** Returns true if `word` looks like an option. Negative numbers such as `-5` and a lone `-` are values. */
export const isOption = (word: string): boolean => /^--?[^-\d]/.test(word) || /^--\d/.test(word);

/**
 * Throws `UsageError` if a required parameter is missing. Parameters that will be prompted for count as
 * present.
 */
export function assertRequiredParams(spec: CommandSpec, parsed: ParsedArguments): void {
  const missing = spec.required.filter((name) => !(name in parsed.params) && !parsed.prompts.includes(name));
  if (missing.length === 0) return;
  const names = missing.map((name) => (spec.args.includes(name) ? argumentLabel(spec, name) : `--${name}`));
  throw new UsageError(`missing: ${names.join(' ')}`, spec.words);
}
