import { alertAnswersOf } from '../answer/alerts.ts';
import type { Answer } from '../answer/answer.ts';
import type { Secrets } from './plan.ts';

/** Returns the secrets of a valid answer. */
export function secretsOf(answer: Answer, isAlertConfirmed = false): Secrets {
  const { global, cluster } = answer;
  const answers = alertAnswersOf(answer);
  const plain = global['root-password'];
  return {
    // `!` locks the account. A valid answer always has one of the two.
    rootPassword: plain === undefined ? { hashed: global['root-password-hashed'] ?? '!' } : { plain },
    ...(answers ? { alerts: { answers, isConfirmed: isAlertConfirmed } } : {}),
    ...(cluster ? { clusterToken: cluster.token } : {}),
  };
}
