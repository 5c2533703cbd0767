import { Progress } from '@patternfly/react-core';
import { estimateUploadSpeed, type SpeedSample } from '../../api/upload.ts';
import { useT } from '../../i18n/index.ts';
import { useFormat } from '../../util/use-format.ts';

export function UploadProgress(props: {
  phase: 'sending' | 'storing';
  samples: readonly SpeedSample[];
  total: number;
  name: string;
}) {
  const t = useT();
  const format = useFormat();
  const sent = Math.min(props.samples.at(-1)?.sent ?? 0, props.total);
  const pace = estimateUploadSpeed(props.samples, props.total);
  const percent = props.total > 0 ? Math.floor((sent / props.total) * 100) : 100;
  const line =
    props.phase === 'storing'
      ? t('upload.storing')
      : pace
        ? t('upload.pace', {
            sent: format.bytes(sent),
            total: format.bytes(props.total),
            speed: format.rate(pace.speed),
            left: format.duration(Math.max(0, pace.left)),
          })
        : t('summary.of', { used: format.bytes(sent), total: format.bytes(props.total) });
  return (
    <div>
      <Progress value={percent} title={props.name} aria-label={props.name} size="sm" />
      <p className="ry-number ry-pace" role="status">
        {line}
      </p>
    </div>
  );
}
