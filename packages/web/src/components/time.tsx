import { useFormat } from '../util/use-format.ts';
import { useNow } from '../util/use-now.ts';

/**
 * Shows a timestamp (seconds since the epoch) as relative time, with the full date and time in a tooltip.
 * Times up to a minute in the future are shown as now, to allow for clock skew between node and browser.
 */
export function Time({ at }: { at: number }) {
  const format = useFormat();
  const now = useNow();
  return (
    <time dateTime={new Date(at * 1000).toISOString()} title={format.dateTime(at)}>
      {format.relative(at, at - now < 60 ? Math.max(now, at) : now)}
    </time>
  );
}
