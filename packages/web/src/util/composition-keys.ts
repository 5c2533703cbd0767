/** Keeps the keys that operate an input method from acting as commands anywhere in the UI. */

/** Safari ends the composition before the `keydown` that confirms it, and marks that event only by this code. */
const inputMethodKeyCode = 229;

/** Call this before any other key listener is added. The browser's own handling of the keys is not affected. */
export function ignoreCompositionKeys(): void {
  const intercept = (event: KeyboardEvent) => {
    if (!event.isComposing && event.keyCode !== inputMethodKeyCode) return;
    const { target } = event;
    // The consoles need these events to pass the input on to the guest.
    if (target instanceof Element && target.closest('.ry-terminal, .ry-screen'))
      target.addEventListener('keydown', () => event.stopPropagation(), { once: true });
    else event.stopImmediatePropagation();
  };
  window.addEventListener('keydown', intercept, { capture: true });
}
