/** A measure is one checkbox of the Protect dialog: it finds the guests with one kind of gap, and closes that gap. */

import { type ReactNode, useState } from 'react';
import type { ApiRequest } from '../../api/request.ts';
import type { Guest } from '../../api/rows.ts';
import { CheckField } from '../../forms/fields.tsx';
import type { Check } from '../../forms/form-dialog.tsx';
import { type PlainKey, useT } from '../../i18n/index.ts';
import { partition } from '../guest/bulk/eligible.ts';
import type { GuestRow } from './protection-rows.ts';

export interface Measure {
  /** The guests to change. Empty while the checkbox is off. */
  readonly guests: readonly GuestRow[];
  readonly view: ReactNode;
  readonly checks?: readonly Check[];
  readonly checking?: boolean;
  /** The requests that serve all guests at once. */
  readonly jobs?: readonly (ApiRequest | undefined)[];
  /** Replaces the sending of `jobs`. */
  readonly sendJobs?: (() => Promise<unknown>) | undefined;
  readonly requestFor?: (guest: Guest) => ApiRequest;
}

/** `gaps` includes the guests whose state is unknown. `obstacleOf` returns why a guest must be skipped. */
export function useMeasure(
  id: string,
  [label, about]: readonly [PlainKey, PlainKey],
  gaps: readonly GuestRow[],
  obstacleOf: (guest: GuestRow) => PlainKey | undefined,
) {
  const t = useT();
  const [isWanted, setWanted] = useState(id === 'backup');
  const { eligible, skipped } = partition(gaps, (guest) => {
    const obstacle = obstacleOf(guest);
    return obstacle && t(obstacle);
  });
  const count = eligible.length;
  const isOn = isWanted && count > 0;
  const notes = [
    ...(gaps.length === 0 ? [t('protect.covered')] : count > 0 ? [t(about)] : []),
    ...(isOn || count === 0 ? skipped.map(({ text }) => text) : []),
  ];
  const viewWith = (fields?: ReactNode) => (
    <div key={id} className="ry-form-rows">
      <CheckField
        id={`protect-${id}`}
        label={count > 0 ? t('bulk.formTitle', { action: t(label), count }) : t(label)}
        help={notes.map((note) => <div key={note}>{note}</div>)}
        disabled={count === 0}
        value={isOn}
        onChange={setWanted}
      />
      {isOn && fields ? <div className="ry-form-rows ry-protect-fields">{fields}</div> : null}
    </div>
  );
  return { guests: isOn ? eligible : [], viewWith };
}
