import { Button } from '@patternfly/react-core';
import type { ReactNode } from 'react';
import type { Guest } from '../../../api/rows.ts';
import { Badge } from '../../../components/badge.tsx';
import { describeError } from '../../../components/feedback/error-notice.tsx';
import { useT } from '../../../i18n/index.ts';
import type { HaRow } from '../../datacenter/ha/failover.ts';
import type { ReplicationJob } from '../../datacenter/replication/job-state.tsx';
import type { BackupState } from '../backups/findings.tsx';

export type Open =
  | 'backup'
  | 'job'
  | 'test'
  | 'replica'
  | 'ha'
  | { readonly test: NonNullable<BackupState['last-test']> }
  | { readonly replication: ReplicationJob }
  | { readonly ha: HaRow };

export interface RowProps {
  readonly guest: Guest;
  readonly open: (dialog: Open) => void;
}

/** An action of a row, or a falsy value if the action is not offered. */
export type RowAction = readonly [text: string, run: () => void] | false | undefined;

export function ProtectionRow(props: { name: string; actions?: readonly RowAction[]; children: ReactNode }) {
  return (
    <div>
      <dt>{props.name}</dt>
      <dd className="ry-protection-status">{props.children}</dd>
      <dd className="ry-protection-actions">
        {props.actions?.map((action) =>
          action ? (
            <Button key={action[0]} variant="link" isInline onClick={action[1]}>
              {action[0]}
            </Button>
          ) : null,
        )}
      </dd>
    </div>
  );
}

/** A row whose status is still loading or cannot be determined. */
export function PendingRow({ name, error }: { name: string; error: unknown }) {
  const t = useT();
  return (
    <ProtectionRow name={name}>
      {error ? (
        <>
          <Badge tone="warn">{t('state.unknown')}</Badge>
          <Note>{describeError(error, t).text}</Note>
        </>
      ) : (
        <Note>…</Note>
      )}
    </ProtectionRow>
  );
}

export const Note = ({ children }: { children: ReactNode }) => <span className="ry-subtle">{children}</span>;
