import { ToggleGroup, ToggleGroupItem } from '@patternfly/react-core';
import type { ReactNode } from 'react';
import { useSearchParams } from 'react-router';

/** Splits a page into sections and shows one at a time. The selected section is stored in the URL. */
export function Sections(props: {
  label: string;
  sections: readonly { readonly key: string; readonly title: string; readonly content: ReactNode }[];
}) {
  const [search, setSearch] = useSearchParams();
  const current = props.sections.find((section) => section.key === search.get('part')) ?? props.sections[0];
  return (
    <div className="ry-sections">
      <ToggleGroup aria-label={props.label} isCompact className="ry-section-switch">
        {props.sections.map((section) => (
          <ToggleGroupItem
            key={section.key}
            text={section.title}
            isSelected={section === current}
            onChange={() => setSearch({ part: section.key })}
          />
        ))}
      </ToggleGroup>
      <div className="ry-section-body">{current?.content}</div>
    </div>
  );
}
