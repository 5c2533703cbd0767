import { useT } from '../../i18n/index.ts';

/** Widths in percent of the lines that stand for rows still to come. */
const rows = [34, 22, 41, 28, 37, 25, 31, 20] as const;

/** The outline of a page that is still loading: there at once, and as quiet as what comes. */
export function Loading() {
  const t = useT();
  return (
    <div className="ry-loading" role="status" aria-label={t('page.loading')}>
      {rows.map((size) => (
        <span key={size}>
          <Skeleton width={`${size}%`} />
          <Skeleton width={`${62 - size}%`} />
        </span>
      ))}
    </div>
  );
}

/** A grey line in place of a text or figure. */
export function Skeleton({ width }: { width: string }) {
  return <span aria-hidden className="ry-skeleton" style={{ inlineSize: width }} />;
}
