/** Collects warnings about anything that an import cannot preserve. */
import type { ImportWarning, ImportWarningType } from './recognized.ts';

export class Warnings {
  readonly all: ImportWarning[] = [];
  /**
   * Adds a warning. Strings from the descriptor are sanitized and truncated because they are shown to users.
   */
  add(type: ImportWarningType, key?: string, value?: string): void {
    const sanitize = (text: string) => text.replace(/\p{C}/gu, ' ').slice(0, 120);
    this.all.push({
      type,
      ...(key === undefined ? {} : { key: sanitize(key) }),
      ...(value === undefined || value === '' ? {} : { value: sanitize(value) }),
    });
  }
}
