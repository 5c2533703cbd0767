import { useT } from '../../i18n/index.ts';
import './diff-view.css';

/** Shows the lines of a unified diff. The signs repeat what the colors say. */
export function DiffView({ path, label, lines }: { path: string; label: string; lines: readonly string[] }) {
  const t = useT();
  const count = (sign: string) => lines.filter((line) => line.startsWith(sign)).length;
  return (
    <figure className="ry-diff">
      <figcaption>
        <code>{path}</code>
        <span className="ry-subtle">{t('diff.counts', { added: count('+'), removed: count('-') })}</span>
      </figcaption>
      <pre className="ry-code" tabIndex={0} role="region" aria-label={label}>
        {lines.map((line, index) => {
          const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span';
          return (
            // biome-ignore lint/suspicious/noArrayIndexKey: lines repeat and have no state
            <Line key={index}>
              <span className="ry-diff-sign">{line[0]}</span>
              {`${line.slice(1)}\n`}
            </Line>
          );
        })}
      </pre>
    </figure>
  );
}
