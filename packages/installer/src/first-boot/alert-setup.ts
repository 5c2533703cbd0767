/** Gives the node the destination for alerts that the installer has asked for. */
import { messageOf } from '@ryokan/api/errors.ts';
import { alertsConfirm, alertsSetup } from '@ryokan/api/methods/cluster/alerts.ts';
import type { AlertSetup } from '../plan/plan.ts';
import { type Context, retry } from './context.ts';

export const noAlertsNotice = "Alerts reach no one until you log in, or run 'ryokan notification setup'.";

/** Returns the notice for the console, unless nothing is left to do. Never rejects, because the node is usable anyway. */
export async function setUpAlerts(
  context: Context,
  { answers, isConfirmed }: AlertSetup,
): Promise<string | undefined> {
  const { call, log } = context;
  try {
    // The target is added first, because a server that is down now must not cost the node its alerts.
    const { target } = await retry(context, 120, () => call(alertsSetup, { ...answers, test: false }));
    try {
      await retry(context, 60, () => call(alertsSetup, { target }));
    } catch (error) {
      log(`could not send the test message: ${messageOf(error)}`);
      return "The test alert could not be sent. See 'journalctl -u ryokan-first-boot'.";
    }
    if (!isConfirmed) return `If the test alert has arrived, run 'ryokan notification confirm ${target}'.`;
    await call(alertsConfirm, { target });
    return undefined;
  } catch (error) {
    log(`could not set up the alerts: ${messageOf(error)}`);
    return noAlertsNotice;
  }
}
