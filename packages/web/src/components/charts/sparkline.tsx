/**
 * A small line chart without axes for table cells and summary figures. It is decorative, because the value is
 * shown as a number next to it.
 */

const width = 60;
const height = 20;

/**
 * Returns the SVG paths of the line and the area below it. Values are scaled relative to `top`, and a null
 * value breaks the line.
 */
export function sparkPaths(values: readonly (number | null)[], top: number): { line: string; area: string } {
  const step = width / Math.max(1, values.length - 1);
  const runs: (readonly [x: number, y: number])[][] = [[]];
  values.forEach((value, index) => {
    if (value === null) runs.push([]);
    else runs.at(-1)?.push([index * step, height - 1 - Math.min(1, value / top) * (height - 2)]);
  });
  const point = ([x, y]: readonly [number, number]) => `${x.toFixed(1)} ${y.toFixed(1)}`;
  const lines = runs.filter((run) => run.length > 1);
  return {
    line: lines.map((run) => `M${run.map(point).join('L')}`).join(''),
    area: lines
      .map((run) => `M${run.map(point).join('L')}V${height}H${run[0]?.[0].toFixed(1) ?? 0}Z`)
      .join(''),
  };
}

export function Sparkline({ values }: { values: readonly (number | null)[] | undefined }) {
  // The minimum scale keeps an idle guest's line flat instead of magnifying noise to the full height.
  const top = Math.max(0.2, ...(values ?? []).map((value) => value ?? 0));
  const { line, area } = sparkPaths(values ?? [], top);
  return (
    <svg className="ry-spark" viewBox={`0 0 ${width} ${height}`} preserveAspectRatio="none" aria-hidden>
      <path d={area} />
      <path d={line} />
    </svg>
  );
}
