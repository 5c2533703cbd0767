/**
 * Compose and the services can print any secret of the project, and auditors read the task log. Their output therefore
 * stays in the guest, where only its users can read it.
 */
import { RyokanError } from '@ryokan/api/errors.ts';
import type { Text } from '@ryokan/api/text.ts';
import { type Stack, tryScript } from '../../guests/stack/commands.ts';
import { stateFolder } from '../../guests/stack/layout.ts';

export const failureFile = `${stateFolder}/failure.log`;

export class ServiceFailure extends RyokanError {
  /** Private, so that no logger finds it. */
  readonly #output: string;

  constructor(text: Text, output: string) {
    super('failed', text);
    this.#output = output;
  }

  get output(): string {
    return this.#output;
  }

  async saveOutput(stack: Stack): Promise<void> {
    // The failure matters more than its details.
    await tryScript({ ...stack, signal: undefined }, `cat >${failureFile}`, [], {
      input: this.#output,
    }).catch(() => {});
  }
}
