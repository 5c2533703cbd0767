import type { ReactNode } from 'react';
import { useFormat } from '../../util/use-format.ts';
import { Measure } from './measure.tsx';

export interface MeterProps {
  readonly label: string;
  /** Fraction in use, from 0 to 1. Larger values are clamped. Undefined if unknown. */
  readonly share: number | undefined;
  /** Text below the bar, such as `1.2 GiB of 4 GiB`. */
  readonly detail?: string;
  /**
   * Fraction at which the bar switches to the warning color. Omit it where high usage is normal, as for CPU.
   */
  readonly warnAt?: number;
}

const percentOf = (share: number | undefined) => Math.round(Math.min(1, Math.max(0, share ?? 0)) * 100);

/** A usage bar without text. Always show the value as text next to it. */
export function Bar({ label, share, warnAt }: Omit<MeterProps, 'detail'>) {
  const high = share !== undefined && warnAt !== undefined && share >= warnAt;
  return (
    <span
      className={high ? 'ry-meter-bar ry-meter-high' : 'ry-meter-bar'}
      role="meter"
      aria-label={label}
      aria-valuemin={0}
      aria-valuemax={100}
      aria-valuenow={percentOf(share)}
    >
      <span style={{ inlineSize: `${percentOf(share)}%` }} />
    </span>
  );
}

/** A usage bar with a label and the value as text. */
export function Meter({ label, share, detail, warnAt }: MeterProps) {
  const format = useFormat();
  return (
    <div className="ry-meter">
      <div className="ry-meter-line">
        <span className="ry-meter-label">{label}</span>
        <span className="ry-meter-value">
          {share === undefined ? '–' : <Measure text={format.percent(Math.min(1, share))} />}
        </span>
      </div>
      <Bar label={label} share={share} {...(warnAt === undefined ? {} : { warnAt })} />
      {detail === undefined ? null : <div className="ry-meter-detail">{detail}</div>}
    </div>
  );
}

/** Compact meter for table cells, with the percentage and bar on one line. */
export function UsageCell({ share, label, warnAt }: Omit<MeterProps, 'detail'>) {
  const format = useFormat();
  if (share === undefined) return <span className="ry-subtle">–</span>;
  return (
    <span className="ry-use-cell">
      <span className="ry-number">
        <Measure text={format.percent(Math.min(1, share))} />
      </span>
      <Bar label={label} share={share} {...(warnAt === undefined ? {} : { warnAt })} />
    </span>
  );
}

/** A full-width row of `Figure` cells. */
export function Strip({ children }: { children: ReactNode }) {
  return <div className="ry-strip">{children}</div>;
}

/** A large number with a name, optional details such as the total, and a bar or chart below it. */
export function Figure(props: { name: string; value: ReactNode; detail?: ReactNode; children?: ReactNode }) {
  return (
    <div className="ry-strip-cell">
      <span className="ry-strip-name">{props.name}</span>
      <span className="ry-strip-figure">
        {props.value}
        {props.detail === undefined ? null : <span className="ry-strip-detail">{props.detail}</span>}
      </span>
      <span className="ry-strip-foot">{props.children}</span>
    </div>
  );
}

/** A `Figure` that shows usage as a percentage and a bar. */
export function UsageFigure({ label, share, detail, warnAt }: MeterProps) {
  const format = useFormat();
  return (
    <Figure
      name={label}
      value={share === undefined ? '–' : <Measure text={format.percent(Math.min(1, share))} />}
      detail={detail}
    >
      <Bar label={label} share={share} {...(warnAt === undefined ? {} : { warnAt })} />
    </Figure>
  );
}
