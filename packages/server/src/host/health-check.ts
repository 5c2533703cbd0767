/** The interface through which a module reports problems that an administrator should know about or fix. */
import { type AnyText, type TextsByProperty, withTexts } from '@ryokan/api/text.ts';

export interface Finding {
  readonly id: string;
  readonly severity: 'info' | 'warning' | 'danger';
  readonly text: string;
  readonly texts?: TextsByProperty;
  /** ID of the API method that fixes the problem. */
  readonly action?: string;
}

export interface HealthCheck {
  /** Identifies the check in the log. */
  readonly id: string;
  /** Returns no findings only if everything is healthy. Throws if the state cannot be determined. */
  run(): readonly Finding[] | Promise<readonly Finding[]>;
}

export const finding = (id: string, severity: Finding['severity'], text: AnyText): Finding => ({
  id,
  severity,
  ...withTexts({ text }),
});
