import { type ReactNode, Suspense, useEffect } from 'react';
import { Loading } from './feedback/loading.tsx';
import { type PageTab, SideNavigation, TabBar } from './page-navigation.tsx';

export type { PageTab };

/**
 * Page layout for a single resource, with a title, actions and tabs. Each tab has its own URL. Tabs that
 * belong to groups are shown as a side navigation.
 */
export function ObjectPage(props: {
  icon: ReactNode;
  title: string;
  /** Details shown next to the title, such as the state and tags. */
  facts?: ReactNode;
  actions?: ReactNode;
  basePath: string;
  tabs: readonly PageTab[];
  tab: string;
  children: ReactNode;
}) {
  const tabTitle = props.tabs.find((tab) => tab.key === props.tab)?.title;
  useEffect(() => {
    document.title = `${props.title}${tabTitle ? ` · ${tabTitle}` : ''} – Ryokan`;
  }, [props.title, tabTitle]);
  const grouped = props.tabs.some((tab) => tab.group !== undefined);
  const Navigation = grouped ? SideNavigation : TabBar;
  return (
    <div className={grouped ? 'ry-page ry-with-side-nav' : 'ry-page'}>
      <header className="ry-page-header">
        <div className="ry-page-title">
          {props.icon}
          <h1>{props.title}</h1>
          <div className="ry-page-facts">{props.facts}</div>
        </div>
        <div className="ry-page-actions">{props.actions}</div>
      </header>
      <Navigation basePath={props.basePath} tabs={props.tabs} tab={props.tab} />
      <div className="ry-page-body">
        <Suspense fallback={<Loading />}>{props.children}</Suspense>
      </div>
    </div>
  );
}
