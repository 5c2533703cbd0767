import { Button } from '@patternfly/react-core';
import { useRef, useState } from 'react';
import { useT } from '../../i18n/index.ts';
import { inputBetween, type Modifier, type TouchInput } from './touch-input.ts';

const keys = [
  ['Escape', 'Esc'],
  ['Tab', 'Tab'],
  ['ArrowLeft', '←'],
  ['ArrowDown', '↓'],
  ['ArrowUp', '↑'],
  ['ArrowRight', '→'],
] as const;
const modifiers = [
  ['Control', 'Ctrl'],
  ['Alt', 'Alt'],
] as const;
/** An empty field would not report Backspace. */
const padding = ' '.repeat(8);

/**
 * Opens the on-screen keyboard of a phone or tablet, which needs a focused text field, and adds the keys that it
 * lacks. Ctrl and Alt apply to the next key.
 */
export function TouchKeyboard(props: {
  isDisabled: boolean;
  onInput: (input: TouchInput, held: readonly Modifier[]) => void;
}) {
  const t = useT();
  const field = useRef<HTMLTextAreaElement>(null);
  /** The content of the field that the guest has received. */
  const sent = useRef(padding);
  const [held, setHeld] = useState<readonly Modifier[]>([]);
  const reset = () => {
    sent.current = padding;
    if (field.current) field.current.value = padding;
    field.current?.setSelectionRange(padding.length, padding.length);
  };
  const send = (inputs: readonly TouchInput[]) => {
    for (const [index, input] of inputs.entries()) props.onInput(input, index === 0 ? held : []);
    if (inputs.length > 0) setHeld([]);
  };
  const onEdit = (text: string, isComposing: boolean) => {
    // Android composes every word, and its letters must arrive at once. Other scripts wait for their conversion.
    if (isComposing && /[^ -~]/.test(text)) return;
    send(inputBetween([...sent.current], [...text]));
    sent.current = text;
    if (!isComposing || held.length > 0) reset();
  };
  const button = (label: string, onClick: () => void, isPressed?: boolean) => (
    <Button
      key={label}
      variant={isPressed ? 'primary' : 'secondary'}
      size="sm"
      aria-pressed={isPressed}
      isDisabled={props.isDisabled}
      // The keyboard would close if the button took the focus.
      onMouseDown={(event) => event.preventDefault()}
      onClick={onClick}
    >
      {label}
    </Button>
  );
  const toggleKeyboard = () =>
    document.activeElement === field.current ? field.current?.blur() : field.current?.focus();
  const toggle = (modifier: Modifier) => {
    setHeld(held.includes(modifier) ? held.filter((other) => other !== modifier) : [...held, modifier]);
    field.current?.focus();
  };
  return (
    <div className="ry-touch-keys">
      {button(t('console.keyboard'), toggleKeyboard)}
      {modifiers.map(([modifier, label]) => button(label, () => toggle(modifier), held.includes(modifier)))}
      {keys.map(([key, label]) =>
        button(label, () => {
          send([{ key }]);
          reset();
        }),
      )}
      <textarea
        ref={field}
        className="ry-hidden"
        aria-label={t('console.keyboard')}
        tabIndex={-1}
        autoCapitalize="off"
        autoComplete="off"
        autoCorrect="off"
        spellCheck={false}
        onFocus={reset}
        onInput={({ currentTarget, nativeEvent }) =>
          onEdit(currentTarget.value, nativeEvent instanceof InputEvent && nativeEvent.isComposing)
        }
        onCompositionEnd={({ currentTarget }) => onEdit(currentTarget.value, false)}
      />
    </div>
  );
}
