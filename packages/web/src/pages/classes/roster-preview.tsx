/** Shows how the node reads a roster file, and lets the teacher change the sheet, the header, the columns and the rows. */
import { Button, Checkbox } from '@patternfly/react-core';
import { columnLetter, rosterFields } from '@ryokan/api/display/roster-columns.ts';
import type { ResultOf } from '@ryokan/api/method.ts';
import type { classPreview } from '@ryokan/api/methods/guests/classes.ts';
import { noColumn, type RosterEncoding, type RosterOptions } from '@ryokan/api/schema/pools/roster.ts';
import { textIn } from '@ryokan/api/text.ts';
import { SelectField } from '../../forms/fields.tsx';
import { useT } from '../../i18n/index.ts';
import { localized } from '../../i18n/messages.ts';

type Preview = ResultOf<typeof classPreview>;
type Layout = NonNullable<Preview['layout']>;

interface Props {
  readonly preview: Preview;
  /** Only what the teacher has chosen. The node proposes the rest. */
  readonly options: RosterOptions;
  /** The preview belongs to an earlier file or choice, and the next one is loading. */
  readonly isOutdated: boolean;
  readonly onChange: (options: RosterOptions) => void;
}

const encodingNames: Record<RosterEncoding, string> = {
  'utf-8': 'UTF-8',
  shift_jis: 'Shift JIS',
  'windows-1252': 'Windows-1252',
  'utf-16le': 'UTF-16 LE',
  'utf-16be': 'UTF-16 BE',
  'windows-1250': 'Windows-1250',
  'windows-1251': 'Windows-1251',
  'windows-1253': 'Windows-1253',
  'windows-1254': 'Windows-1254',
  'windows-1255': 'Windows-1255',
  'windows-1256': 'Windows-1256',
  'windows-1257': 'Windows-1257',
  'euc-jp': 'EUC-JP',
  'euc-kr': 'EUC-KR',
  gbk: 'GBK',
  big5: 'Big5',
};
const columnLabels = {
  login: 'classes.column.login',
  number: 'classes.column.number',
  email: 'classes.column.email',
  name: 'classes.column.name',
  family: 'classes.column.family',
  given: 'classes.column.given',
} as const;
const offeredHeaderRows = 30;

const problemText = (problem: Preview['errors'][number]) =>
  localized(textIn(problem, 'message') ?? problem.message);

export function RosterPreview(props: Props) {
  const t = useT();
  const { preview, options, onChange } = props;
  const { layout } = preview;
  const hasRows = layout !== undefined && layout.rows.length > 0;
  return (
    <>
      <div className="ry-form-grid ry-form-pairs">
        {layout?.sheets.length ? (
          <SelectField
            id="class-roster-sheet"
            label={t('classes.sheet')}
            choices={layout.sheets}
            value={options['roster-sheet'] ?? layout.sheet ?? ''}
            onChange={(sheet) => onChange({ 'roster-sheet': sheet })}
          />
        ) : (
          <SelectField<RosterEncoding | ''>
            id="class-roster-encoding"
            label={t('classes.encoding')}
            help={t('classes.encodingHelp')}
            empty={t('classes.automatic')}
            choices={encodingNames}
            value={options['roster-encoding'] ?? ''}
            onChange={(encoding) => onChange({ ...options, 'roster-encoding': encoding || undefined })}
          />
        )}
        {hasRows ? <LayoutFields {...props} layout={layout} /> : null}
      </div>
      {hasRows ? <p className="ry-subtle">{t('classes.columnsHelp')}</p> : null}
      <Problems {...props} />
      {hasRows ? <Rows {...props} layout={layout} /> : null}
    </>
  );
}

function LayoutFields({ layout, options, onChange }: Props & { layout: Layout }) {
  const t = useT();
  const columns = layout.columns.map(({ column, heading, example }) => ({
    value: String(column),
    label: `${columnLetter(column)}: ${heading && example ? `${heading} (${example})` : heading || example}`,
  }));
  const rows = layout.rows.slice(0, offeredHeaderRows).map(({ row, text }) => ({
    value: String(row),
    label: t('classes.row', { row: String(row), text }),
  }));
  return (
    <>
      <SelectField
        id="class-header-row"
        label={t('classes.headerRow')}
        choices={[{ value: '0', label: t('classes.noHeader') }, ...rows]}
        value={String(options['header-row'] ?? layout['header-row'])}
        onChange={(row) => onChange({ ...options, 'header-row': Number(row) })}
      />
      {rosterFields.map((field) => (
        <SelectField
          key={field}
          id={`class-${field}-column`}
          label={t(columnLabels[field])}
          choices={[{ value: noColumn, label: t('classes.noColumn') }, ...columns]}
          value={options[`${field}-column`] ?? String(layout.fields[field] ?? noColumn)}
          onChange={(column) => onChange({ ...options, [`${field}-column`]: column })}
        />
      ))}
    </>
  );
}

const rowsOf = (list: string | undefined) => list?.split(',').map(Number) ?? [];

function withRow(options: RosterOptions, row: number, isMember: boolean): RosterOptions {
  const changed = (list: string | undefined, isAdded: boolean) =>
    [...rowsOf(list).filter((other) => other !== row), ...(isAdded ? [row] : [])].join() || undefined;
  return {
    ...options,
    'skip-rows': changed(options['skip-rows'], !isMember),
    'keep-rows': changed(options['keep-rows'], isMember),
  };
}

/** Outdated problems are hidden, so that nobody answers them. They keep their space, so that the rows below do not move. */
function Problems({ preview: { errors, warnings }, options, isOutdated, onChange }: Props) {
  const t = useT();
  if (errors.length + warnings.length === 0) return null;
  const rows = errors.flatMap(({ row }) => row ?? []);
  const skipAll = () => onChange(rows.reduce((chosen, row) => withRow(chosen, row, false), options));
  return (
    <section
      className="ry-class-list ry-class-problems"
      tabIndex={0}
      aria-label={t('classes.problems')}
      aria-busy={isOutdated}
    >
      <ul>
        {errors.map(({ row, ...error }) => (
          <li key={error.message}>
            <strong>{problemText(error)}</strong>{' '}
            {row === undefined ? null : (
              <Button variant="link" isInline onClick={() => onChange(withRow(options, row, false))}>
                {t('classes.skipRow')}
              </Button>
            )}{' '}
            {row !== undefined && error.question ? (
              <Button variant="link" isInline onClick={() => onChange(withRow(options, row, true))}>
                {t('classes.keepRow')}
              </Button>
            ) : null}
          </li>
        ))}
        {warnings.map((warning) => (
          <li key={warning.message}>{problemText(warning)}</li>
        ))}
      </ul>
      {rows.length > 1 ? (
        <Button variant="link" isInline onClick={skipAll}>
          {t('classes.skipRows', { rows: String(rows.length) })}
        </Button>
      ) : null}
    </section>
  );
}

function Rows({ preview, layout, options, onChange }: Props & { layout: Layout }) {
  const t = useT();
  const members = new Map(preview.members.map((member) => [member.row, member]));
  const ignored = new Set(preview.ignored.map(({ row }) => row));
  const [skipped, kept] = [new Set(rowsOf(options['skip-rows'])), new Set(rowsOf(options['keep-rows']))];
  const labelOf = ({ row, text }: Layout['rows'][number]) => {
    const member = members.get(row);
    if (member) return t('classes.memberRow', { row: String(row), userid: member.userid, name: member.name });
    return t(ignored.has(row) ? 'classes.ignoredRow' : 'classes.row', { row: String(row), text });
  };
  return (
    <section className="ry-class-list" tabIndex={0} aria-label={t('classes.preview')}>
      <p className="ry-subtle">{t('classes.memberCount', { members: String(members.size) })}</p>
      {layout.rows
        .filter(({ row }) => row !== layout['header-row'])
        .map((entry) => (
          <Checkbox
            key={entry.row}
            id={`class-row-${entry.row}`}
            label={labelOf(entry)}
            isChecked={kept.has(entry.row) || !(skipped.has(entry.row) || ignored.has(entry.row))}
            onChange={(_, isMember) => onChange(withRow(options, entry.row, isMember))}
          />
        ))}
    </section>
  );
}
