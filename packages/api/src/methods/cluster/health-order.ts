/** After a failover, a summary begins with what was recovered, because its other findings read like an outage. */

interface Checked {
  readonly check: string;
  readonly severity: string;
}

export const recoveriesCheckId = 'ha-recovered';

export const isRecovery = ({ check, severity }: Checked): boolean =>
  check === recoveriesCheckId && severity === 'info';

export const recoveriesFirst = <Found extends Checked>(findings: readonly Found[]): Found[] => [
  ...findings.filter(isRecovery),
  ...findings.filter((found) => !isRecovery(found)),
];
