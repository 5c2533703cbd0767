/**
 * Typed access to a user's OpenID claims. Providers disagree on JSON types: `email_verified` may be a boolean
 * or a string (Cognito, Apple), a single group may be a string instead of a list, and IDs may be numbers. All
 * claims must be read through this class.
 */

export class Claims {
  constructor(private readonly raw: Readonly<Record<string, unknown>>) {}

  /** Returns undefined if the claim is missing or is not a single value. */
  text(name: string): string | undefined {
    const value = this.find(name);
    return textOf(Array.isArray(value) && value.length === 1 ? value[0] : value);
  }

  /** Returns undefined if the claim is missing. Any value that is not clearly true is treated as false. */
  flag(name: string): boolean | undefined {
    const value = this.find(name);
    if (value === undefined) return undefined;
    return value === true || value === 1 || (typeof value === 'string' && /^\s*(?:true|1)\s*$/i.test(value));
  }

  /**
   * Returns undefined if the claim is missing or has an unsupported type. A single value becomes a
   * one-element list, and null or '' an empty list. Non-string entries are returned as JSON so that they can
   * be logged.
   */
  list(name: string): readonly string[] | undefined {
    const value = this.find(name);
    if (value === null || value === '') return [];
    if (Array.isArray(value)) return value.map((entry) => textOf(entry) ?? JSON.stringify(entry));
    const single = textOf(value);
    return single === undefined ? undefined : [single];
  }

  /** Looks up a claim by name, falling back to a dotted path such as `realm_access.roles`. */
  private find(name: string): unknown {
    if (Object.hasOwn(this.raw, name)) return this.raw[name];
    return name.split('.').reduce<unknown>((value, key) => {
      const isObject = typeof value === 'object' && value !== null && Object.hasOwn(value, key);
      return isObject ? (value as Readonly<Record<string, unknown>>)[key] : undefined;
    }, this.raw);
  }
}

/**
 * Accepts only safe integers. Larger numbers lose digits in JSON parsing, so two users could end up with the
 * same name.
 */
const textOf = (value: unknown): string | undefined =>
  typeof value === 'string' ? value : Number.isSafeInteger(value) ? String(value) : undefined;
