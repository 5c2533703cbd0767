/**
 * User-facing messages with stable IDs, so that clients can translate them.
 *
 * The English text is written at the call site, after its ID. The formatter leaves this form on one line:
 *
 * throw new RyokanError('not-found', msg`[storage.missing] storage '${storage}' does not exist`);
 * task.warn(msg`[qemu.noAgent] The guest agent of VM ${vmid} does not answer.`);
 *
 * IDs have the form `<area>.<whatIsWrong>`. Keep the ID when rewording a message, and use a new ID when the
 * meaning changes. The Japanese text is stored under the same ID in
 * packages/web/src/i18n/ja/messages/<area>.ts, where `{0}`, `{1}`, … refer to the values in the order of the
 * English text. `./ryokan check` compares the two languages. Do not reword text that clients of the public
 * API match on, such as quoted names or `does not exist`.
 */

export type TextValue = string | number | Text;

/** JSON representation of a `Text`. */
export interface WireText {
  readonly id: string;
  /** The English text, for clients that do not know the ID. */
  readonly text: string;
  readonly values: readonly (string | number | WireText)[];
}

export class Text {
  readonly id: string;
  readonly text: string;
  /** Interpolated values, in order. A value can be a nested `Text`. */
  readonly values: readonly TextValue[];
  constructor(id: string, text: string, values: readonly TextValue[] = []) {
    this.id = id;
    this.text = text;
    this.values = values;
  }
  /** Returns the English text, so that a `Text` can be used in any template string. */
  toString(): string {
    return this.text;
  }
  toJSON(): WireText {
    const values = this.values.map((value) => (value instanceof Text ? value.toJSON() : value));
    return { id: this.id, text: this.text, values };
  }
}

/** A message with or without an ID. Output from external programs and the host has no ID. */
export type AnyText = string | Text;

/** Creates a `Text` from a template that begins with its ID in brackets and a space. See the file header. */
export function msg(parts: readonly string[], ...values: TextValue[]): Text {
  const whole = String.raw({ raw: parts }, ...values);
  const idEnd = whole.indexOf(']');
  return new Text(whole.slice(1, idEnd), whole.slice(idEnd + 2), values);
}

/** Deserializes a `WireText` from a server. Returns undefined for any other value. */
export function textFromWire(value: unknown): Text | undefined {
  if (typeof value !== 'object' || value === null) return undefined;
  const { id, text, values } = value as Partial<WireText>;
  if (typeof id !== 'string' || typeof text !== 'string' || !Array.isArray(values)) return undefined;
  return new Text(
    id,
    text,
    values.map((item) => (typeof item === 'object' ? (textFromWire(item) ?? '') : (item as string | number))),
  );
}

/**
 * Translatable messages of an object, keyed by the property that holds the English text. Example: `{ reason:
 * 'no bridge', texts: { reason: { id, text, values } } }`.
 */
export type TextsByProperty = Readonly<Record<string, WireText>>;

type Message = AnyText | readonly AnyText[] | undefined;
type InEnglish<Value> = Value extends readonly AnyText[] ? string[] : string;
type PropertiesInEnglish<Properties> = {
  [Key in keyof Properties as undefined extends Properties[Key] ? never : Key]: InEnglish<Properties[Key]>;
} & {
  [Key in keyof Properties as undefined extends Properties[Key] ? Key : never]?: InEnglish<
    NonNullable<Properties[Key]>
  >;
};

/**
 * Converts messages to response properties. Each property holds the English text, and `texts` holds the IDs
 * and values for clients that translate.
 */
export function withTexts<Properties extends Readonly<Record<string, Message>>>(
  properties: Properties,
): PropertiesInEnglish<Properties> & { texts?: TextsByProperty } {
  const english: Record<string, string | string[]> = {};
  const texts: Record<string, WireText> = {};
  for (const [key, message] of Object.entries(properties)) {
    if (message === undefined) continue;
    const isSingle = typeof message === 'string' || message instanceof Text;
    english[key] = isSingle ? String(message) : message.map(String);
    const text = isSingle ? message : joinTexts(message, '\n');
    if (text instanceof Text) texts[key] = text.toJSON();
  }
  return {
    ...(english as PropertiesInEnglish<Properties>),
    ...(Object.keys(texts).length > 0 ? { texts } : {}),
  };
}

/** Returns the message in property `key` of an object created by `withTexts`. */
export function textIn<Key extends string>(
  object: { readonly [key in Key]?: string | undefined } & { readonly texts?: TextsByProperty | undefined },
  key: Key,
): AnyText | undefined {
  return textFromWire(object.texts?.[key]) ?? object[key];
}

/** Like `textIn`, for a property that holds a list of messages. */
export function textsIn<Key extends string>(
  object: { readonly [key in Key]: readonly string[] } & { readonly texts?: TextsByProperty | undefined },
  key: Key,
): readonly AnyText[] {
  const list = textFromWire(object.texts?.[key]);
  return list
    ? list.values.slice(1).map((item) => (item instanceof Text ? item : String(item)))
    : object[key];
}

const listId = 'text.list';

/** Joins several messages into one translatable message. */
export function joinTexts(texts: readonly AnyText[], separator: string): AnyText {
  if (!texts.some((text) => text instanceof Text)) return texts.join(separator);
  return new Text(listId, texts.join(separator), [separator, ...texts]);
}

/** Programs and options that begin a message. Names with a digit or hyphen need no entry. */
const lowercaseName =
  /^(?:apt|chrony|debootstrap|dpkg|etcd|ha|lxc|lxcfs|macaddr|osd|pveceph|romfile|sdn|systemd|unprivileged|vlan)$/;

const startsWithValue = (text: Text, word: string): boolean =>
  text.values.some((value) =>
    value instanceof Text ? startsWithValue(value, word) : String(value).split(/[ ,]/)[0] === word,
  );

/**
 * Capitalizes an error message for a place where it begins a sentence, unless its first word is a name or a
 * value. Text without an ID stays as it is, because it may come from another program.
 */
export function capitalized(text: AnyText): AnyText {
  if (typeof text === 'string') return text;
  const word = /^[a-z][a-z']*(?=,? )/.exec(text.text)?.[0];
  if (word === undefined || lowercaseName.test(word) || startsWithValue(text, word)) return text;
  return new Text(text.id, word.charAt(0).toUpperCase() + text.text.slice(1), text.values);
}

/** Capitalizes a message and ends it with a period, which error messages lack. */
export const asSentence = (text: AnyText): AnyText => withPeriod(capitalized(text));

function withPeriod(text: AnyText): AnyText {
  if (/(?:^|[.?!])$/.test(String(text))) return text;
  return typeof text === 'string' ? `${text}.` : new Text(text.id, `${text}.`, text.values);
}

/** Joins messages, which may include errors, into sentences. The first may follow a colon, so it keeps its case. */
export const joinSentences = (texts: readonly AnyText[]): AnyText =>
  joinTexts(
    texts.map((text, index) => (index === 0 ? withPeriod(text) : asSentence(text))),
    ' ',
  );

/** Collapses a message to a single line. */
export function toSingleLine(text: AnyText): AnyText {
  if (typeof text === 'string')
    return text
      .split('\n')
      .map((line) => line.trim())
      .filter(Boolean)
      .join(' ');
  if (!text.text.includes('\n')) return text;
  const values = text.values.map((value) => (typeof value === 'number' ? value : toSingleLine(value)));
  return new Text(text.id, String(toSingleLine(text.text)), values);
}

/** Recursively converts serialized messages in parsed JSON back to `Text` instances. */
export function reviveTexts(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(reviveTexts);
  if (typeof value !== 'object' || value === null) return value;
  return (
    textFromWire(value) ??
    Object.fromEntries(Object.entries(value).map(([key, member]) => [key, reviveTexts(member)]))
  );
}

/**
 * Translates a message using `catalog`, which maps IDs to templates with `{0}`, `{1}`, … placeholders. Falls
 * back to English if the ID is missing.
 */
export function localize(text: AnyText, catalog: Readonly<Record<string, string>>): string {
  if (typeof text === 'string') return text;
  if (text.id === listId) {
    const [separator, ...items] = text.values;
    return items
      .map((item) => (item instanceof Text ? localize(item, catalog) : String(item)))
      .join(String(separator));
  }
  const translated = Object.hasOwn(catalog, text.id) ? catalog[text.id] : undefined;
  if (translated === undefined) return text.text;
  return translated.replace(/\{(\d+)\}(?=([。)])?)/g, (whole, index: string, end: string | undefined) => {
    const value = text.values[Number(index)];
    if (value === undefined) return whole;
    const inserted = value instanceof Text ? localize(value, catalog) : String(value);
    // Drop the final period of a nested sentence if the outer sentence continues with a period or closing
    // parenthesis.
    return end === undefined ? inserted : inserted.replace(/。$/, '');
  });
}
