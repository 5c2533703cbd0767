import { hasAreaPrivilege } from '../../../api/session.ts';
import { useT } from '../../../i18n/index.ts';
import { Sections } from '../section.tsx';
import { AlertQuestion } from './alert-question.tsx';
import { HistoryTable } from './history-table.tsx';
import { MatcherTable } from './matcher-table.tsx';
import { TargetTable } from './target-table.tsx';
import { TemplateNotice } from './template-notice.tsx';
import './notifications.css';

/** Page for notification targets, the matchers that route events to them, and the delivery history. */
export default function Notifications() {
  const t = useT();
  const history = { key: 'history', title: t('word.history'), content: <HistoryTable /> };
  return (
    <Sections
      label={t('tab.notifications')}
      sections={[
        {
          key: 'targets',
          title: t('notification.targets'),
          content: (
            <>
              <AlertQuestion />
              <TemplateNotice />
              <TargetTable />
            </>
          ),
        },
        { key: 'matchers', title: t('notification.matchers'), content: <MatcherTable /> },
        ...(hasAreaPrivilege('dc', 'Sys.Audit') ? [history] : []),
      ]}
    />
  );
}
