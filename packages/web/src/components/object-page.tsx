import { type ReactNode, Suspense, useEffect } from 'react';
import { useT } from '../i18n/index.ts';
import { Loading } from './feedback/loading.tsx';
import { type PageTab, TabBar } from './page-navigation.tsx';

export type { PageTab };

const groupOf = ({ group, title }: PageTab) => group ?? title;

/** Page layout for an object or a section: a title, actions, a tab for each group, and the views of the open group. */
export function ObjectPage(props: {
  icon?: ReactNode;
  title: string;
  /** Details shown next to the title, such as the state and tags. */
  facts?: ReactNode;
  actions?: ReactNode;
  basePath: string;
  tabs: readonly PageTab[];
  tab: string;
  children: ReactNode;
}) {
  const t = useT();
  const { basePath, tab } = props;
  const listed = props.tabs.filter(({ key, unlisted }) => !unlisted || key === tab);
  const open = listed.find(({ key }) => key === tab);
  const groupWith = (view: PageTab) => listed.filter((other) => groupOf(other) === groupOf(view));
  const groups = listed
    .filter((view) => groupWith(view)[0] === view)
    .map((view) => ({ key: view.key, title: groupOf(view) }));
  const siblings = open ? groupWith(open) : [];
  const tabTitle = open?.title === props.title ? undefined : open?.title;
  useEffect(() => {
    document.title = `${props.title}${tabTitle ? ` · ${tabTitle}` : ''} – Ryokan`;
  }, [props.title, tabTitle]);
  return (
    <div className="ry-page">
      <header className="ry-page-header">
        <div className="ry-page-title">
          {props.icon}
          <h1>{props.title}</h1>
          <div className="ry-page-facts">{props.facts}</div>
        </div>
        <div className="ry-page-actions">{props.actions}</div>
      </header>
      {groups.length > 1 ? (
        <TabBar label={t('nav.tabs')} prefix={`${basePath}/`} tabs={groups} tab={siblings[0]?.key} />
      ) : null}
      {siblings.length > 1 ? (
        <TabBar isSecondary label={t('nav.subtabs')} prefix={`${basePath}/`} tabs={siblings} tab={tab} />
      ) : null}
      <div className="ry-page-body">
        <Suspense fallback={<Loading />}>{props.children}</Suspense>
      </div>
    </div>
  );
}
