/** Writes the README's figures from the same run as docs/performance.md. */
import type { Language } from '../../scripts/generate/markdown-table.ts';
import type { Run } from '../run/run.ts';
import { figuresOf, quantityText } from './render.ts';
import type { RowId } from './rows.ts';

type Clause = (time: string, size: string) => string;

const quoted: ReadonlyArray<{ readonly id: RowId } & Record<Language, Clause>> = [
  {
    id: 'application',
    en: (time) => `${time} to start an nginx container without a network`,
    ja: (time) => `ネットワークなしの nginx コンテナの起動が ${time}`,
  },
  {
    id: 'migration',
    en: (time, size) => `${time} to live-migrate an idle VM with ${size}`,
    ja: (time, size) => `アイドル状態の VM (${size}) のライブマイグレーションが ${time}`,
  },
  {
    id: 'failover',
    en: (time) => `${time} to restart the first HA guest of a failed node`,
    ja: (time) => `ノードの障害から最初の HA ゲストの起動までが ${time}`,
  },
  {
    id: 'full-backup',
    en: (time, size) => `${time} to back up ${size} with deduplication`,
    ja: (time, size) => `${size} の重複排除バックアップが ${time}`,
  },
  {
    id: 'standby',
    en: (time, size) => `${time} to update a standby of ${size} after 1 % has changed`,
    ja: (time, size) => `${size} のうち 1 % が変更されたスタンバイの更新が ${time}`,
  },
];

const headings = { en: '## Speed', ja: '## 性能' } as const;

/** Replaces the README's section on speed. Throws if it has none. */
export function withFigures(readme: string, language: Language, run: Run): string {
  const lines = readme.split('\n');
  const start = lines.indexOf(headings[language]);
  if (start < 0) throw new Error(`the README has no section '${headings[language]}' for its figures`);
  const next = lines.findIndex((line, index) => index > start && line.startsWith('## '));
  const rest = next < 0 ? [] : lines.slice(next);
  return [...lines.slice(0, start + 1), '', ...paragraph(language, run), '', ...rest].join('\n');
}

function paragraph(language: Language, run: Run): string[] {
  const clauses = quoted.flatMap((quote) => {
    const [figure] = figuresOf(run, quote.id);
    if (!figure) return [];
    const time = quantityText(figure.unit, figure.ours.median);
    return quote[language](language === 'ja' ? time.replace(/ s$/, ' 秒') : time, figure.row?.size ?? '');
  });
  const { cores, hasKvm } = run.machine;
  const [figures, link] = {
    en: [
      `On ${cores} cores${hasKvm ? '' : ' without KVM'}, it takes ${new Intl.ListFormat('en').format(clauses)}.`,
      '[Performance](docs/performance.md) has the method, more figures and comparisons with other tools.',
    ] as const,
    ja: [
      `${cores} コアのマシン${hasKvm ? '' : ' (KVM なし) '}での所要時間は、${clauses.join('、')}です。`.replace(
        /msです/,
        'ms です',
      ),
      '測定方法、その他の数値、ほかのツールとの比較は [Performance](docs/performance.md) (英語) に記載しています。',
    ] as const,
  }[language];
  return clauses.length > 0 ? [figures, link] : [link];
}
