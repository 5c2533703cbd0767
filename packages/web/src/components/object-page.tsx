import { type ReactNode, type RefObject, Suspense, useEffect, useRef } from 'react';
import { NavLink } from 'react-router';
import { useT } from '../i18n/index.ts';
import { Loading } from './feedback/loading.tsx';

export interface PageTab {
  readonly key: string;
  readonly title: string;
}

/** Page layout for a single resource, with a title, actions and tabs. Each tab has its own URL. */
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
  const t = useT();
  const tabTitle = props.tabs.find((tab) => tab.key === props.tab)?.title;
  useEffect(() => {
    document.title = `${props.title}${tabTitle ? ` · ${tabTitle}` : ''} – Ryokan`;
  }, [props.title, tabTitle]);
  const bar = useOpenTabInView(props.tab);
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
      <nav ref={bar} className="ry-tabs" aria-label={t('nav.tabs')}>
        <ul>
          {props.tabs.map((tab) => (
            <li key={tab.key}>
              <NavLink to={`${props.basePath}/${tab.key}`}>{tab.title}</NavLink>
            </li>
          ))}
        </ul>
      </nav>
      <div className="ry-page-body">
        <Suspense fallback={<Loading />}>{props.children}</Suspense>
      </div>
    </div>
  );
}

/** Scrolls the active tab to the center of the tab bar, which is wider than the screen on phones. */
function useOpenTabInView(tab: string): RefObject<HTMLElement | null> {
  const bar = useRef<HTMLElement>(null);
  useEffect(() => {
    const open = bar.current?.querySelector(`a[href$="/${CSS.escape(tab)}"]`);
    if (!bar.current || !open) return;
    const [barRect, tabRect] = [bar.current.getBoundingClientRect(), open.getBoundingClientRect()];
    bar.current.scrollLeft += tabRect.x + tabRect.width / 2 - (barRect.x + barRect.width / 2);
  }, [tab]);
  return bar;
}
