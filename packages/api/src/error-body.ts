/** The error fields of a response, alongside `data`. The server writes them and all clients read them. */
import { type ErrorCode, inEnglish, messageOf, ParameterError, RyokanError } from './errors.ts';
import { type AnyText, Text, textFromWire, type WireText } from './text.ts';

export interface ErrorBody {
  readonly message: string;
  /** Error message for each parameter, in the form that clients of the public API expect. */
  readonly errors?: Readonly<Record<string, string>>;
  readonly code?: ErrorCode;
  /** `message` with its ID and values. */
  readonly text?: WireText;
  /** `errors` with their IDs and values. */
  readonly errorTexts?: Readonly<Record<string, WireText>>;
}

export function errorBody(error: unknown): ErrorBody {
  if (!(error instanceof RyokanError)) return { message: messageOf(error) };
  const { code, text, message } = error;
  const errors = error instanceof ParameterError ? Object.entries(error.texts) : [];
  return {
    message,
    ...(errors.length > 0 ? errorFields(Object.fromEntries(errors)) : {}),
    code,
    ...(text ? { text: text.toJSON() } : {}),
  };
}

/** Converts messages by parameter name to the `errors` and `errorTexts` fields of a response. */
export function errorFields(
  errors: Readonly<Record<string, AnyText>>,
): Required<Pick<ErrorBody, 'errors'>> & Pick<ErrorBody, 'errorTexts'> {
  const known = Object.entries(errors).flatMap(([key, text]) =>
    text instanceof Text ? [[key, text.toJSON()] as const] : [],
  );
  return {
    errors: inEnglish(errors),
    ...(known.length > 0 ? { errorTexts: Object.fromEntries(known) } : {}),
  };
}

/** Extracts the messages from an error response, with their IDs if the server sent them. */
export function textsOfBody(body: Partial<ErrorBody>): {
  message: AnyText | undefined;
  errors: Readonly<Record<string, AnyText>>;
} {
  const errors = Object.entries(body.errors ?? {}).map(
    ([key, text]) => [key, textFromWire(body.errorTexts?.[key]) ?? text] as const,
  );
  return {
    message: textFromWire(body.text) ?? (body.message?.trim() || undefined),
    errors: Object.fromEntries(errors),
  };
}
