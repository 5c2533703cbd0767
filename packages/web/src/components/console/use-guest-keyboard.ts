import { useMemo, useState } from 'react';
import { keyboardOf, layoutNames } from './keyboard-layout.ts';

function storedLayout(key: string): string | null {
  try {
    return localStorage.getItem(key);
  } catch {
    return null;
  }
}

/**
 * The layout for typing text into a VM. Only the guest knows it for certain, so the user can correct it. The
 * browser remembers that choice until the VM is started with another layout.
 */
export function useGuestKeyboard(vmid: number, qemuLayout: string | undefined) {
  const key = `ryokan.keyboard.${vmid}.${qemuLayout ?? ''}`;
  const [chosen, setChosen] = useState<Readonly<Record<string, string>>>({});
  const wanted = chosen[key] ?? storedLayout(key) ?? qemuLayout;
  const layout = layoutNames.find((name) => name === wanted) ?? 'en-us';
  return {
    layout,
    keyboard: useMemo(() => keyboardOf(layout, qemuLayout), [layout, qemuLayout]),
    onLayout: (next: string) => {
      setChosen({ [key]: next });
      try {
        localStorage.setItem(key, next);
      } catch {
        // Without localStorage, the choice lasts as long as the console is open.
      }
    },
  };
}
