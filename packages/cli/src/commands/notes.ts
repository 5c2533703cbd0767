import { printable } from '../output/width.ts';
import type { Session } from '../session.ts';
import type { Envelope } from '../transport.ts';

/** Prints the warnings of a response, and its notes on settings that were saved but cannot work. */
export function printNotes({ system }: Session, { warnings = [], notes = [] }: Envelope): void {
  for (const warning of warnings) system.err(`WARN: ${warning}\n`);
  for (const note of notes) system.err(`note: ${printable(note)}\n`);
}
