import type { ReactNode } from 'react';

/** The main part of a page with a narrower column beside it; one below the other where there is no room. */
export function Columns({ side, children }: { side: ReactNode; children: ReactNode }) {
  return (
    <div className="ry-columns">
      <div className="ry-column">{children}</div>
      <div className="ry-column">{side}</div>
    </div>
  );
}
