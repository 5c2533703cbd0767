/** Shows what the server says that a request would delete, overwrite, break, pause or move to the trash. */
import {
  type Consequence,
  type ConsequenceReport,
  groupConsequences,
} from '@ryokan/api/dry-run/consequences.ts';
import { textsOfBody } from '@ryokan/api/error-body.ts';
import { textIn } from '@ryokan/api/text.ts';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';
import { useFormat } from '../../util/use-format.ts';
import { Alert } from './alert.tsx';

const titles = {
  delete: 'consequences.delete',
  overwrite: 'consequences.overwrite',
  break: 'consequences.break',
  pause: 'consequences.pause',
  trash: 'consequences.trash',
} as const;

export function Consequences(props: {
  reports: readonly ConsequenceReport[];
  /** Replaces the title of what is deleted, if that does not happen at once. */
  deleteTitle?: string;
  hidesRefusals?: boolean;
}) {
  const t = useT();
  const { reports } = props;
  const refusals = reports.flatMap(({ blocked }) =>
    blocked.map(textsOfBody).flatMap(({ errors, message = '' }) => {
      const texts = Object.values(errors);
      return (texts.length > 0 ? texts : [message]).map((text) => localized(text));
    }),
  );
  const groups = groupConsequences(reports);
  return (
    <>
      {refusals.length === 0 || props.hidesRefusals ? null : (
        <Alert isInline variant="danger" title={t('consequences.refused')}>
          {[...new Set(refusals)].map((text) => (
            <p key={text}>{text}</p>
          ))}
        </Alert>
      )}
      {groups.map(({ action, items, unnamed }) => {
        const isObstacle = action === 'break' && refusals.length > 0;
        const title =
          (action === 'delete' && props.deleteTitle) ||
          t(isObstacle ? 'consequences.dependents' : titles[action]);
        return (
          <Alert key={action} isInline variant={action === 'trash' ? 'info' : 'warning'} title={title}>
            <ul className="ry-consequences" tabIndex={items.length > 6 ? 0 : undefined} aria-label={title}>
              {items.map((item) => (
                <Item key={`${item.kind}/${item.id}/${item.vmid}`} item={item} />
              ))}
              {unnamed > 0 ? <li>{t('consequences.unnamed', { number: unnamed })}</li> : null}
            </ul>
          </Alert>
        );
      })}
    </>
  );
}

function Item({ item }: { item: Consequence }) {
  const t = useT();
  const format = useFormat();
  const { ctime, size, seconds } = item;
  const detail = textIn(item, 'detail');
  const facts = [
    ctime ? format.dateTime(ctime) : undefined,
    size ? format.bytes(size) : undefined,
    seconds ? t('consequences.seconds', { number: Math.ceil(seconds) }) : undefined,
    detail && localized(detail),
  ];
  return (
    <li title={item.id}>
      {[localized(textIn(item, 'name') ?? item.id), ...facts].filter(Boolean).join(' · ')}
    </li>
  );
}
