import { useTrend } from '../../api/trends.ts';
import { useFormat } from '../../util/use-format.ts';
import { Measure } from '../charts/measure.tsx';
import { Sparkline } from '../charts/sparkline.tsx';

/** Shows a running guest's current usage with a sparkline of the last hour. */
export function TrendCell(props: { vmid: number; of: 'cpu' | 'mem'; share: number | undefined }) {
  const { vmid, of, share } = props;
  const format = useFormat();
  const trend = useTrend(vmid);
  return (
    <span className="ry-spark-cell">
      <span className="ry-number">
        {share === undefined ? '–' : <Measure text={format.percent(Math.min(1, share))} />}
      </span>
      <Sparkline values={trend?.[of]} />
    </span>
  );
}

/** Placeholder that replaces `TrendCell` for a stopped guest. */
export const noTrend = (
  <span className="ry-spark-cell">
    <span className="ry-number ry-subtle">–</span>
  </span>
);
