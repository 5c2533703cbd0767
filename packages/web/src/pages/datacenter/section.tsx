import type { ReactNode } from 'react';
import { useSearchParams } from 'react-router';
import { TabBar } from '../../components/page-navigation.tsx';

/** Splits a page into sections and shows one at a time. The selected section is stored in the URL. */
export function Sections(props: {
  label: string;
  sections: readonly { readonly key: string; readonly title: string; readonly content: ReactNode }[];
}) {
  const [search] = useSearchParams();
  const current = props.sections.find((section) => section.key === search.get('part')) ?? props.sections[0];
  return (
    <div className="ry-sections">
      <TabBar isSecondary label={props.label} prefix="?part=" tabs={props.sections} tab={current?.key} />
      <div className="ry-section-body">{current?.content}</div>
    </div>
  );
}
