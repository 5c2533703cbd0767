/** State for form fields whose value must follow what the form shows. */
import { useState } from 'react';

/**
 * State of a field that the form shows only if `isShown`. While the field is hidden, its value is `hidden`, so
 * that earlier input is not submitted. The input returns with the field.
 */
export function useShownState<T>(isShown: boolean, initial: T, hidden: T = initial) {
  const [value, setValue] = useState(initial);
  return [isShown ? value : hidden, setValue] as const;
}

/**
 * State of a select whose choices load later or depend on other fields. The value is the user's choice while it
 * is offered, otherwise `preferred` if that is offered, otherwise the first choice, or '' if there is none.
 */
export function useChoice(offered: readonly string[], preferred?: string) {
  const [chosen, setChosen] = useState<string>();
  const value = [chosen, preferred].find((choice) => choice !== undefined && offered.includes(choice));
  return [value ?? offered[0] ?? '', setChosen as (value: string) => void] as const;
}
