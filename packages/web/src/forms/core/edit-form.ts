/** State of a form whose fields are the parameters of an API method. It derives the request from the input. */
import type { Method, ParamsOf } from '@ryokan/api/method.ts';
import { useState } from 'react';
import { type Inputs, parametersOf, updateOf } from './edit-request.ts';

type Name<M extends Method> = keyof ParamsOf<M> & string;
/** Values by parameter. Any parameter can hold the text that the user has typed. */
type Input<M extends Method> = { readonly [K in Name<M>]?: ParamsOf<M>[K] | string };

/** The properties that connect a field to a parameter. */
interface Binding<T> {
  readonly name: string;
  readonly value: T;
  readonly onChange: (value: T) => void;
}

export interface EditForm<M extends Method> {
  /** Binds a text field, number field or select. */
  text(name: Name<M>): Binding<string>;
  /** Binds a checkbox. */
  flag(name: Name<M>): Binding<boolean>;
  /** Binds a checkbox that shows the opposite of its parameter, such as "Enabled" for `disable`. */
  invertedFlag(name: Name<M>): Binding<boolean>;
  /** Sets parameters from a custom input. An empty string or list clears a parameter. */
  set(input: Input<M>): void;
  /** The parameters that create an object: the defaults and the input, without empty values. */
  readonly values: Partial<ParamsOf<M>>;
  /** Like `values`, with parameters that the dialog computes from other state. */
  valuesWith(input: Input<M>): Partial<ParamsOf<M>>;
  /** The parameters that update the object: the changed values, `delete` for the cleared ones, and `digest`. */
  readonly changes: Partial<ParamsOf<M>>;
  /** Like `changes`, with parameters that the dialog computes from other state. */
  changesWith(input: Input<M>): Partial<ParamsOf<M>>;
  readonly isChanged: boolean;
}

/**
 * `method` updates the object, and `saved` is the object as the API returns it, or undefined for a new one.
 * `defaults` are shown for the parameters that `saved` lacks, and an update does not store them. `serverDefaults`
 * are shown with the default of their schema, and are sent only if the user changes them.
 */
export function useEditForm<M extends Method>(
  method: M,
  saved: object | undefined,
  defaults?: NoInfer<Input<M>>,
  serverDefaults: readonly Name<M>[] = [],
): EditForm<M> {
  // The digest must belong to the values that the user has seen, even if `saved` is refetched.
  const [opened] = useState<Inputs>(() => ({ ...saved }));
  const [edits, setEdits] = useState<Inputs>({});
  const fallback: Inputs = {
    ...Object.fromEntries(serverDefaults.map((name) => [name, method.params.properties[name]?.default])),
    ...defaults,
  };
  const set = (input: object) => setEdits((before) => ({ ...before, ...input }));
  const shown = (name: string) => edits[name] ?? opened[name] ?? fallback[name];
  const flag = (name: string, isInverted: boolean): Binding<boolean> => ({
    name,
    value: (Number(shown(name)) === 1) !== isInverted,
    onChange: (value) => set({ [name]: value !== isInverted }),
  });
  const changes = updateOf(method, opened, fallback, edits);
  return {
    text: (name) => ({ name, value: String(shown(name) ?? ''), onChange: (value) => set({ [name]: value }) }),
    flag: (name) => flag(name, false),
    invertedFlag: (name) => flag(name, true),
    set,
    values: parametersOf(method, { ...defaults, ...edits }) as Partial<ParamsOf<M>>,
    valuesWith: (input) => parametersOf(method, { ...defaults, ...edits, ...input }) as Partial<ParamsOf<M>>,
    changes: changes as Partial<ParamsOf<M>>,
    changesWith: (input) =>
      updateOf(method, opened, fallback, { ...edits, ...input }) as Partial<ParamsOf<M>>,
    isChanged: Object.keys(changes).some((name) => name !== 'digest'),
  };
}
