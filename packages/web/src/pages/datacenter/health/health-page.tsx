import { useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import { Checks } from './checks.tsx';
import { Findings } from './findings.tsx';
import { History } from './history.tsx';
import { Selftest } from './selftest.tsx';

/** Page for the findings of the health checks on all nodes, the checks themselves, past findings and the self-test. */
export default function HealthPage() {
  const t = useT();
  return (
    <Sections
      label={t('tab.health')}
      sections={[
        { key: 'findings', title: t('findings.title'), content: <Findings /> },
        { key: 'checks', title: t('findings.checks'), content: <Checks /> },
        { key: 'history', title: t('word.history'), content: <History /> },
        { key: 'selftest', title: t('selftest.title'), content: <Selftest /> },
      ]}
    />
  );
}
