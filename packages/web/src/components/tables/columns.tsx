import type { ReactNode } from 'react';

/** A main column with a narrower side column. The columns are stacked on narrow screens. */
export function Columns({ side, children }: { side: ReactNode; children: ReactNode }) {
  return (
    <div className="ry-columns">
      <div className="ry-column">{children}</div>
      <div className="ry-column">{side}</div>
    </div>
  );
}
