/** Produces the warnings of a node. daemon/health-checks.ts lists their checks. */
import type { Finding, HealthCheck } from '../host/health-check.ts';
import type { Logger } from '../host/log.ts';

type Warning = Finding & { readonly severity: Exclude<Finding['severity'], 'unknown'> };

/**
 * Runs the checks that have no interval of their own, and returns their findings in order. Rejects if a check
 * throws, because a list without that check's findings would look like a healthy result.
 */
export async function runHealthChecks(checks: readonly HealthCheck[], log: Logger): Promise<Warning[]> {
  const findings: Finding[] = [];
  for (const check of checks.filter(({ intervalMs }) => intervalMs === undefined)) {
    try {
      findings.push(...(await check.run()));
    } catch (error) {
      log.warn({ check: check.id, err: error }, 'a health check failed');
      throw error;
    }
  }
  return findings.map(({ severity, shared: _shared, common: _common, magnitude: _magnitude, ...rest }) => ({
    ...rest,
    severity: severity === 'unknown' ? 'warning' : severity,
  }));
}
