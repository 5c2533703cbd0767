/** The question before a command that takes `--yes`. */
import type { ParsedArguments } from '../../arguments.ts';
import { LocalError, UsageError } from '../../errors.ts';
import { singleParam } from '../../local-command.ts';
import type { Session } from '../../session.ts';

interface Question {
  readonly command: string;
  readonly verb: string;
  /** The message after the user declines. */
  readonly outcome: string;
}

export const isConfirmed = (parsed: ParsedArguments): boolean => singleParam(parsed, 'yes') === '1';

/** Throws unless the user agrees. */
export async function ask({ system }: Session, { command, verb, outcome }: Question): Promise<void> {
  if (!system.askLine) throw new UsageError(`${outcome}. Without a terminal, confirm with --yes`, command);
  const answer = await system.askLine(`${verb} (yes/no)? `);
  if (!/^y(es)?$/i.test(answer.trim().normalize('NFKC'))) throw new LocalError(outcome);
}
