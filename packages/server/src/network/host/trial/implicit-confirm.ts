/**
 * Confirms a network change implicitly. Clients of the public API never send a confirmation. They only poll
 * the task status until the task ends. A poll over a new connection proves that the node is still reachable,
 * so it counts as a confirmation.
 */

import { isLoopback, parsePeerIp } from '@ryokan/api/ip-address.ts';
import type { FirewallHost } from '../../firewall/node-facts.ts';
import { isNewConnection } from '../../new-connection.ts';
import { trialFolder, writeTrialDecision } from './state.ts';
import { activeTrial } from './trial.ts';

/** A second poll proves that the client received the response to the first. */
const requiredPolls = 2;

export interface PollingClient {
  readonly user: string;
  /** Address of the client, or `local` for the Unix socket. */
  readonly remote: string;
  /** Time at which the client connected, in seconds since the node booted. */
  readonly connectedAt?: number | undefined;
}

export class ImplicitConfirmation {
  private polls = 0;
  private deadline = 0;

  constructor(private readonly host: FirewallHost) {}

  /**
   * Records a status poll for a network change. Resolves to true if the next poll must use a new connection.
   */
  async recordPoll({ user, remote, connectedAt }: PollingClient): Promise<boolean> {
    const trial = activeTrial(this.host);
    if (trial?.phase !== 'waiting' || trial.code !== undefined || trial.sdn) return false;
    const peer = parsePeerIp(remote);
    if (user !== trial.user || remote === 'local' || (peer && isLoopback(peer))) return false;
    if (!(await isNewConnection(this.host, connectedAt, trial.loadedAt))) return true;
    if (trial.deadline !== this.deadline) [this.polls, this.deadline] = [0, trial.deadline];
    if (++this.polls >= requiredPolls) writeTrialDecision(trialFolder(this.host), 'keep');
    return false;
  }
}
