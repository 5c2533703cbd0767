/** The table `alerts` of an answer. The node's own rules check it, so that the first boot cannot reject it. */
import { ParameterError } from '@ryokan/api/errors.ts';
import { alertsSetup } from '@ryokan/api/methods/cluster/alerts.ts';
import { requireValid } from '@ryokan/api/validate.ts';
import { type AlertAnswers, targetOptions } from '@ryokan/server/notifications/alerts/target-options.ts';
import { missing, type Problem, problem } from '../problem.ts';
import type { Answer } from './answer.ts';

/** Returns the parameters of the node's alert setup. Email goes to the address of root. */
export const alertAnswersOf = ({ alerts, global }: Answer): AlertAnswers | undefined =>
  alerts && { ...alerts, ...(alerts.type === 'smtp' ? { mailto: [global.mailto] } : {}) };

/** The messages quote no value, which may be a secret. */
export function alertProblems(answer: Answer): Problem[] {
  const answers = alertAnswersOf(answer);
  try {
    if (answers) targetOptions(requireValid(alertsSetup.params, answers));
    return [];
  } catch (error) {
    if (!(error instanceof ParameterError)) throw error;
    return Object.keys(error.texts)
      .filter((key) => key !== 'mailto')
      .map((key) =>
        answers && key in answers
          ? problem(
              `alerts.${key}`,
              'The value is not valid for this type of destination.',
              'この種類の送信先では使用できない値です。',
            )
          : missing(`alerts.${key}`),
      );
  }
}
