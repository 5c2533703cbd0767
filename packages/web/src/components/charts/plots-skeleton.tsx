import type { ReactNode } from 'react';
import { useT } from '../../i18n/index.ts';
import { Panel } from '../facts.tsx';
import { Skeleton } from '../feedback/loading.tsx';

/** Placeholder for charts that are still loading, in their final size. */
export function PlotsSkeleton({ titles, actions }: { titles: readonly string[]; actions?: ReactNode }) {
  const t = useT();
  return (
    <Panel title={t('plot.title')} actions={actions}>
      <div className="ry-plots">
        {titles.map((title) => (
          <figure key={title} className="ry-plot">
            <figcaption>
              <span className="ry-plot-title">{title}</span>
            </figcaption>
            <div className="ry-plot-box">
              <Skeleton width="100%" />
            </div>
          </figure>
        ))}
      </div>
    </Panel>
  );
}
