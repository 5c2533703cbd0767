import { ExpandableSection } from '@patternfly/react-core';
import type { ReactNode } from 'react';

/** A collapsed section with fields that are rarely needed. */
export const Advanced = ({ title, children }: { title: string; children: ReactNode }) => (
  <ExpandableSection toggleText={title}>
    <div className="ry-form-rows">{children}</div>
  </ExpandableSection>
);
