import { type SyntheticEvent, useLayoutEffect, useRef } from 'react';

const guards = new Set<() => boolean>();

/** Returns whether leaving the page would discard input. */
export const hasUnsavedInput = (): boolean => [...guards].some((isUnsaved) => isUnsaved());

/** Lets the page be left without a question, because its input was sent or canceled. Lasts until a form renders again. */
export const forgetUnsavedInput = (): void => guards.clear();

/** Asks the user before the page is left while `isUnsaved` returns true. `Dialog` does this for its forms. */
export function useLeaveGuard(isUnsaved: () => boolean): void {
  useLayoutEffect(() => {
    guards.add(isUnsaved);
    return () => void guards.delete(isUnsaved);
  });
}

const fieldsIn = (container: Element): string =>
  JSON.stringify(
    [...container.querySelectorAll<HTMLInputElement>('form :is(input, select, textarea)')].map(
      ({ id, value, checked }) => [id, value, checked],
    ),
  );

/**
 * Detects whether the user has edited a form inside the element that receives `events`. Values that the form
 * fills in by itself when it opens do not count, and neither do filters outside a form.
 */
export function useUnsavedInput() {
  const wasEdited = useRef(false);
  // Buttons and dropped files add, fill and reorder fields without a change event.
  const before = useRef<{ container: Element; fields: string }>(undefined);
  const remember = ({ currentTarget }: SyntheticEvent) => {
    before.current ??= { container: currentTarget, fields: fieldsIn(currentTarget) };
  };
  return {
    exists: (): boolean =>
      wasEdited.current ||
      (before.current !== undefined && before.current.fields !== fieldsIn(before.current.container)),
    events: {
      onClickCapture: remember,
      onDropCapture: remember,
      onChange: ({ target, currentTarget }: SyntheticEvent) => {
        // React also passes on the events of a dialog that this one has opened.
        if (target instanceof Element && currentTarget.contains(target.closest('form')))
          wasEdited.current = true;
      },
    },
  };
}
