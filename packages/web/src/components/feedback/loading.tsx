import { useT } from '../../i18n/index.ts';

/** Widths of the placeholder lines, in percent. */
const rows = [34, 22, 41, 28, 37, 25, 31, 20] as const;

/** Skeleton shown immediately while a page loads. */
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

/** A gray placeholder for text or a number. */
export function Skeleton({ width }: { width: string }) {
  return <span aria-hidden className="ry-skeleton" style={{ inlineSize: width }} />;
}
