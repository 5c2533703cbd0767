import { useT } from '../i18n/index.ts';

/** Renders tags in a neutral color, because color is reserved for state. */
export function Tags({ tags }: { tags: readonly string[] }) {
  const t = useT();
  if (tags.length === 0) return null;
  return (
    <span className="ry-tags" role="group" aria-label={t('guest.tags')} title={tags.join(', ')}>
      {tags.map((tag) => (
        <span key={tag} className="ry-tag">
          {tag}
        </span>
      ))}
    </span>
  );
}
