/**
 * Clients of the public API know of no confirmation: they apply the network and ask for the state of the task until it ends.
 * That they can ask over a new connection is what the confirmation is for.
 */

import type { FirewallHost } from '../../../network/firewall/guard.ts';
import { giveAnswer, trialFolder } from '../../../network/host/trial/state.ts';
import { activeTrial } from '../../../network/host/trial/trial.ts';
import { isNewConnection } from '../../../network/new-connection.ts';
import type { Call } from '../../handler-table.ts';

/** The second question shows that the answer to the first one arrived. */
const enough = 2;

export class TrialContact {
  private questions = 0;
  private deadline = 0;

  constructor(private readonly host: FirewallHost) {}

  /** A caller asked for the state of a network change. Resolves with whether the next question has to come over a new connection. */
  async noted({ user, remote, connectedAt }: Call): Promise<boolean> {
    const trial = activeTrial(this.host);
    if (trial?.phase !== 'waiting' || trial.code !== undefined) return false;
    if (user !== trial.user || remote === 'local' || /^(127\.|::1$|::ffff:127\.)/.test(remote)) return false;
    if (!(await isNewConnection(this.host, connectedAt, trial.loadedAt))) return true;
    if (trial.deadline !== this.deadline) [this.questions, this.deadline] = [0, trial.deadline];
    if (++this.questions >= enough) giveAnswer(trialFolder(this.host), 'keep');
    return false;
  }
}
