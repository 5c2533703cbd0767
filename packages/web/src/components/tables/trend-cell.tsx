import { useTrend } from '../../api/trends.ts';
import { useFormat } from '../../util/use-format.ts';
import { Measure } from '../charts/measure.tsx';
import { Sparkline } from '../charts/sparkline.tsx';

/** What a running guest uses now, with the last hour beside it. */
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

/** The same place without a value: the guest is stopped. */
export const noTrend = (
  <span className="ry-spark-cell">
    <span className="ry-number ry-subtle">–</span>
  </span>
);
