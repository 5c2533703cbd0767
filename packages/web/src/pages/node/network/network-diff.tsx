import { useT } from '../../../i18n/index.ts';
import type { PendingChange } from './calls.ts';

/** Shows each changed interface with its added and removed lines. The signs repeat what the colors say. */
export function NetworkDiff({ change }: { change: PendingChange }) {
  const t = useT();
  const { stanzas } = change;
  const count = (sign: string) => stanzas.flat().filter((line) => line.startsWith(sign)).length;
  const lines = stanzas.flatMap((stanza, index) => (index === 0 ? stanza : [' ', ...stanza]));
  return (
    <figure className="ry-network-diff">
      <figcaption>
        <code>/etc/network/interfaces</code>
        <span className="ry-subtle">
          {t('hostNetwork.diffCounts', { added: count('+'), removed: count('-') })}
        </span>
      </figcaption>
      <pre className="ry-code" tabIndex={0} role="region" aria-label={t('hostNetwork.diff')}>
        {lines.map((line, index) => {
          const Line = line.startsWith('+') ? 'ins' : line.startsWith('-') ? 'del' : 'span';
          return (
            // biome-ignore lint/suspicious/noArrayIndexKey: lines repeat and have no state
            <Line key={index}>
              <span className="ry-network-sign">{line[0]}</span>
              {`${line.slice(1)}\n`}
            </Line>
          );
        })}
      </pre>
    </figure>
  );
}
