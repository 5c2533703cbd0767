/** The values of a form in one object. If they are the parameters of an update, use `useEditForm` instead. */
import { useState } from 'react';

/** Returns a function that gives a field its ID, value and change handler. The ID defaults to the key. */
export const bindingsOf =
  <V extends object>(values: V, set: (part: Partial<V>) => void) =>
  <K extends keyof V & string>(key: K, id: string = key) => ({
    id,
    value: values[key],
    onChange: (value: V[K]) => set({ [key]: value } as unknown as Partial<V>),
  });

export function useFields<V extends object>(initial: V) {
  const [values, setValues] = useState(initial);
  const set = (part: Partial<V>) => setValues((before) => ({ ...before, ...part }));
  return [values, bindingsOf(values, set), set] as const;
}
