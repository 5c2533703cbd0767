import type { ReactNode } from 'react';

export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'quiet';

/** A colored one-word status label with a dot. The dot pulses if `busy` is set. */
export function Badge(props: {
  tone: Tone;
  busy?: boolean;
  /** Tooltip text. */
  title?: string | undefined;
  children: ReactNode;
}) {
  const { tone, busy, title } = props;
  return (
    <span className={`ry-badge ry-badge-${tone}${busy ? ' ry-badge-busy' : ''}`} title={title}>
      <Dot tone={tone} />
      <span className="ry-ellipsis">{props.children}</span>
    </span>
  );
}

export function Dot({ tone }: { tone: Tone }) {
  return <span aria-hidden className={`ry-dot ry-dot-${tone}`} />;
}
